package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func millis(start, length int64) period {
	return period{time.UnixMilli(start), time.Duration(length) * time.Millisecond}
}

func TestStallsDuringTheSlowestRequest(t *testing.T) {
	o := &observer{}
	for _, request := range []period{millis(2000, 10), millis(5000, 100), millis(6000, 99)} {
		o.note(request)
	}
	log := probeLog{
		Oversleeps: []period{millis(0, 900), millis(2000, 300), millis(4990, 40), millis(5050, 2)},
		Syncs:      []period{millis(4900, 5), millis(5101, 7)},
		Steals:     counterLog{{millis(0, 100), 1}, {millis(3000, 100), 0.03}, {millis(5050, 100), 0.02}},
		Reclaims:   counterLog{{millis(3000, 100), 100 << 20}, {millis(5050, 100), 200 << 20}},
	}
	const want = "slowest request 100 ms at 00:00:05.000Z (during it: idle oversleep 40.0 ms, plain fsync not sampled, CPU steal 20.0 ms, " +
		"memory reclaim 200 MiB); whole round: idle oversleep 300 ms at 00:00:02.000Z, plain fsync 7.00 ms at 00:00:05.101Z, " +
		"CPU steal 50.0 ms, memory reclaim 300 MiB"
	if got := stallText(stallFigures(log, millis(1000, 9000), o.slowest())); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestProbeProcess(t *testing.T) {
	run := func(file string) (probeLog, error) {
		stop, err := startProbes(filepath.Join(t.TempDir(), file))
		testkit.Must(t, err)
		return stop()
	}
	if log, err := run("probe"); err != nil || len(log.Syncs) == 0 {
		t.Errorf("got %+v, %v, want an fsync", log, err)
	}
	if _, err := run("missing/probe"); err == nil || !strings.Contains(err.Error(), "missing/probe") {
		t.Errorf("got %v, want an error that names the file", err)
	}
}

func TestCounters(t *testing.T) {
	if got, err := stolenSeconds("cpu  1 2 3 4 5 6 7 80 9 10\ncpu0 1 2 3 4 5 6 7 40 9 10\n"); err != nil || got != 0.8 {
		t.Errorf("steal time: got %v, %v, want 0.8", got, err)
	}
	got, err := reclaimedBytes("pgsteal_kswapd 3\npgsteal_anon 1\npgsteal_file 2\npgmigrate_success 4\npgmigrate_fail 8\n")
	if want := float64(7 * os.Getpagesize()); err != nil || got != want {
		t.Errorf("reclaimed memory: got %v, %v, want %v", got, err, want)
	}
}

func TestFindStalls(t *testing.T) {
	writes := map[time.Time]time.Duration{}
	for _, w := range []period{millis(1000, 100), millis(2000, 150), millis(2900, 300), millis(5000, 400)} {
		writes[w.Start] = w.Length
	}
	log := probeLog{Syncs: []period{millis(3050, 100), millis(5100, 5), millis(5500, 400)}, Reclaims: counterLog{{millis(5000, 100), 9}}}
	want := []stall{{write: millis(2900, 300), sync: 100 * time.Millisecond}, {write: millis(5000, 400), sync: 5 * time.Millisecond, reclaimed: 9}}
	got := findStalls(maps.All(writes), log)
	if !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	if !got[0].explained() || got[1].explained() {
		t.Errorf("an fsync must explain only the first of %v", got)
	}
}

func TestPruneKeepsSlowestAndRecentWindows(t *testing.T) {
	m := &memberTraces{}
	for _, second := range []int64{0, 2, 4, 6, 8, 70, 90} {
		m.windows = append(m.windows, traceWindow{period: millis(1000*second, 2000)})
	}
	m.prune(millis(4100, 2000), time.Unix(100, 0))
	var got []int64
	for _, w := range m.windows {
		got = append(got, w.Start.Unix())
	}
	if want := []int64{2, 4, 6, 90}; !slices.Equal(got, want) {
		t.Errorf("kept the windows at %v, want %v", got, want)
	}
}
