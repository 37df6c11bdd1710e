package gctuner

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
)

func TestPercent(t *testing.T) {
	const fast, slow = 1 << 30, 1 << 20 // bytes in a second
	for _, c := range []struct {
		live uint64
		rate float64
		want int
	}{
		{0, fast, 100}, {1, fast, 100}, {16 << 20, fast, 100}, {25 << 20, fast, 68}, {40 << 20, fast, 67}, {1 << 30, fast, 98},
		{8 << 30, fast, 50}, {1 << 40, fast, 33},
		{0, 0, 33}, {1 << 20, slow, 100}, {8 << 20, slow, 50}, {64 << 20, slow, 33}, {1 << 40, slow, 33},
	} {
		if got := percent(c.live, c.rate, 64<<30); got != c.want {
			t.Errorf("a heap with %d live bytes that grows by %v a second may grow by %d %%, want %d", c.live, c.rate, got, c.want)
		}
	}
}

// A heap that doubled in a small container would have its process killed.
func TestLittleMemory(t *testing.T) {
	for live, want := range map[uint64]int{100 << 20: 87, 160 << 20: 60, 256 << 20: 33, 600 << 20: 33} {
		if got := percent(live, 1<<30, 1<<30); got != want {
			t.Errorf("with 1 GiB a busy heap of %d MiB may grow by %d %%, want %d", live>>20, got, want)
		}
	}
}

// hold is what a process of its own does, see goals.
const hold = "HEAPBOUND_HOLD"

// What it holds, in MiB.
const large, small = 256, 32

func TestMain(m *testing.M) {
	how := os.Getenv(hold)
	if how == "" || how == "burst" {
		os.Exit(m.Run())
	}
	if how == "bound" {
		Set()()
	}
	bound := how == "bound" && os.Getenv("GOGC") == ""
	fmt.Println(goalHolding(large, true, bound), goalHolding(small, true, bound), goalHolding(small, false, bound))
}

// garbage is what a busy process leaves behind.
var garbage []byte

// goalHolding returns the size, in MiB, at which a heap with so many live is collected. The bound follows behind each collection,
// so some pass first, and more while it is not what Set promises.
func goalHolding(mib int, busy, bound bool) (goal int) {
	held := make([]byte, mib<<20)
	rate := 0.0
	if busy {
		rate = 1 << 30
	}
	promised := mib + mib*percent(uint64(mib)<<20, rate, float64(resources.Memory()))/100
	for i := 0; i < 10 || bound && i < 1000 && (goal < promised-mib/10 || goal > promised+mib/10); i++ {
		if busy {
			garbage = make([]byte, 16<<20)
			garbage = nil
		}
		runtime.GC()
		var s runtime.MemStats
		runtime.ReadMemStats(&s)
		goal = int(s.NextGC >> 20)
	}
	runtime.KeepAlive(held)
	return goal
}

// goals returns at which sizes, in MiB, the heap of a process is collected that is busy and holds much, then little, and then rests.
func goals(t *testing.T, how string, environ ...string) (much, little, resting int) {
	t.Helper()
	c := exec.Command(os.Args[0])
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "GOGC=") && !strings.HasPrefix(e, "GOMEMLIMIT=") {
			c.Env = append(c.Env, e)
		}
	}
	c.Env = append(append(c.Env, hold+"="+how), environ...)
	out, err := c.Output()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Sscan(string(out), &much, &little, &resting); err != nil {
		t.Fatal(err)
	}
	return much, little, resting
}

// A busy heap is collected when it has doubled, but for its buffers, and one that hardly grows any more when it has grown by a third.
func TestWhenHeapsAreCollected(t *testing.T) {
	for _, c := range []struct {
		name, how             string
		environ               []string
		much, little, resting int
	}{
		{"with a bound", "bound", nil, large*2 - 10, small*2 - 10, small * 4 / 3},
		{"without", "free", nil, large * 2, small * 2, small * 2},
		{"with GOGC, which is heeded", "bound", []string{"GOGC=100"}, large * 2, small * 2, small * 2},
	} {
		much, little, resting := goals(t, c.how, c.environ...)
		for _, g := range []struct {
			heap      string
			got, want int
		}{
			{fmt.Sprintf("a heap of %d MiB", large), much, c.much},
			{fmt.Sprintf("a heap of %d MiB, once larger,", small), little, c.little},
			{fmt.Sprintf("a heap of %d MiB that rests", small), resting, c.resting},
		} {
			if g.got < g.want*9/10 || g.got > g.want*11/10 {
				t.Errorf("%s, %s may grow to %d, want %d", c.name, g.heap, g.got, g.want)
			}
		}
	}
}

// TestHeapThatHasCeasedToGrow is about a process that nothing makes collect: what it may grow by is set without that.
func TestHeapThatHasCeasedToGrow(t *testing.T) {
	limit := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	defer debug.SetGCPercent(debug.SetGCPercent(defaultPercent))
	held := make([]byte, 64<<20)
	Set()()
	for begin := time.Now(); ; {
		metrics.Read(limit)
		if limit[0].Value.Uint64() == leastPercent {
			break
		}
		if time.Since(begin) > time.Minute {
			t.Fatalf("after %v the heap may still grow by %d %%, want %d", time.Since(begin), limit[0].Value.Uint64(), leastPercent)
		}
		runtime.Gosched()
	}
	runtime.KeepAlive(held)
}

// TestNothingIsCollectedWhileLoading, and a load that does not end keeps nobody from collecting.
func TestNothingIsCollectedWhileLoading(t *testing.T) {
	limit := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	percent := func() int64 {
		metrics.Read(limit)
		return int64(limit[0].Value.Uint64())
	}
	defer debug.SetGCPercent(debug.SetGCPercent(defaultPercent))
	for _, tells := range []bool{true, false} {
		loaded := Set()
		if got := percent(); got != off {
			t.Errorf("while it is filled the heap may grow by %d %%", got)
		}
		begin := time.Now()
		if tells {
			loaded()
		}
		for percent() == off {
			if tells || time.Since(begin) > time.Minute {
				t.Fatalf("%v later the heap is still not collected", time.Since(begin))
			}
			runtime.Gosched()
		}
	}
}

// TestMemoryGoesBackAfterBurst turns the collector off, so that nothing else takes the garbage.
func TestMemoryGoesBackAfterBurst(t *testing.T) {
	if os.Getenv(hold) != "burst" { // in a process of its own: the tuners of other tests never end
		c := exec.Command(os.Args[0], "-test.run="+t.Name())
		c.Env = append(os.Environ(), hold+"=burst", "GOGC=off")
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	garbage = make([]byte, large<<20)
	garbage = nil
	go releaseAtRest()
	begin := time.Now()
	for range time.Tick(restInterval / 10) {
		var s runtime.MemStats
		runtime.ReadMemStats(&s)
		held := s.HeapSys - s.HeapReleased
		if held < leastRelease {
			return
		}
		if time.Since(begin) > time.Minute {
			t.Fatalf("the heap still holds %d MiB", held>>20)
		}
	}
}
