//go:build unix

package apply

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// BenchmarkDeleteAndCompaction measures the commits of a delete and of its compaction, which share one commit if a full disk delays the
// first. It also reports their CPU time, and the CPU time of the puts before them, which a busy machine distorts less.
func BenchmarkDeleteAndCompaction(b *testing.B) {
	for _, keys := range []int{16_000, 160_000, 1_600_000} {
		for _, commits := range []string{"separate", "together"} {
			b.Run(fmt.Sprintf("%d/%s", keys, commits), func(b *testing.B) {
				var puts, flushes time.Duration
				b.StopTimer()
				for range b.N {
					r := newRig(b, RequestID{Member: 1, Epoch: 1})
					timedFlush := func() { flushes += cpuTime(b, func() { b.StartTimer(); r.flush(); b.StopTimer() }) }
					puts += cpuTime(b, func() { r.putKeys(keys, 0, func() int { return 16 }) })
					if r.commit(deleteOfAllKeys); commits == "separate" {
						timedFlush()
					}
					r.commit(putOf("last", ""))
					r.commit(compactOf(r.m.View().KV.Revision()))
					for !r.m.CompactStep() {
					}
					timedFlush()
				}
				b.ReportMetric(flushes.Seconds()*1000/float64(b.N), "commit-cpu-ms/op")
				b.ReportMetric(puts.Seconds()*1000/float64(b.N), "puts-cpu-ms/op")
			})
		}
	}
}

func cpuTime(b *testing.B, work func()) time.Duration {
	now := func() time.Duration {
		var u syscall.Rusage
		testkit.Must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	runtime.GC()
	start := now()
	work()
	return now() - start
}
