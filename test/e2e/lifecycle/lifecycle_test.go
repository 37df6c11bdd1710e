package lifecycle

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	countEnv = "QUORUMKV_LIFECYCLE_SEEDS"
	stepEnv  = "QUORUMKV_LIFECYCLE_STEP"
	soakEnv  = "QUORUMKV_SOAK"
)

// ciSeeds run in "make test-full". TestCISeedsCoverEverything says what they must cover, and proposes others when they no longer do.
var ciSeeds = []uint64{321, 6206, 10555, 11999}

// TestLifecycle runs the seeds of CI, or the seed in QUORUMKV_SEED.
func TestLifecycle(t *testing.T) {
	seeds := ciSeeds
	if testkit.Replaying() {
		seeds = []uint64{testkit.Seed(t)}
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			runSeed(t, seed)
		})
	}
}

// TestNewSeeds runs consecutive seeds until one fails: as many as QUORUMKV_LIFECYCLE_SEEDS says, or for the duration in QUORUMKV_SOAK.
// The first seed is random, or the one in QUORUMKV_SEED. The flag -parallel sets how many run at a time.
// QUORUMKV_LIFECYCLE_STEP skips the seeds that lack a step of that name.
func TestNewSeeds(t *testing.T) {
	count, counted := numberFromEnv(t, countEnv)
	more := func(started uint64) bool { return started < count }
	if text := os.Getenv(soakEnv); text != "" {
		duration, err := time.ParseDuration(text)
		if err != nil {
			t.Fatalf("%s: %v", soakEnv, err)
		}
		end := time.Now().Add(duration)
		more = func(uint64) bool { return time.Now().Before(end) }
	} else if !counted {
		t.Skipf("set %s or %s", countEnv, soakEnv)
	}
	first := rand.Uint64N(1e9)
	if testkit.Replaying() {
		first = testkit.Seed(t)
	}
	wanted := os.Getenv(stepEnv)
	if wanted != "" && !slices.ContainsFunc(kinds, func(k kind) bool { return k.name == wanted }) {
		t.Fatalf("%s: there is no step %q", stepEnv, wanted)
	}
	var started, drawn atomic.Uint64
	nextSeed := func() uint64 {
		for {
			seed := first + drawn.Add(1) - 1
			if wanted == "" || slices.ContainsFunc(NewPlan(seed).steps, func(s step) bool { return s.kind == wanted }) {
				return seed
			}
		}
	}
	var workers sync.WaitGroup
	for range flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int) {
		workers.Go(func() {
			for n := started.Add(1) - 1; more(n) && !t.Failed(); n = started.Add(1) - 1 {
				seed := nextSeed()
				t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { runSeed(t, seed) })
			}
		})
	}
	workers.Wait()
}

func runSeed(t *testing.T, seed uint64) {
	repeat := fmt.Sprintf("repeat with: make build && cd test && %s=%d go test -count=1 -v -run '^TestLifecycle$' ./e2e/lifecycle",
		testkit.SeedEnv, seed)
	t.Log(repeat)
	if failure := Run(t, NewPlan(seed), programsUnderTest(t)); failure != nil {
		// The violation comes both before and after the logs, because CI keeps only the beginning and the end of a long output.
		t.Errorf("%[1]v\n%[2]s\n%[1]v\n%[3]s", failure, failure.Logs, repeat)
	}
}

func programsUnderTest(t *testing.T) Programs {
	return Programs{Server: cluster.QuorumKV(t).Path, Quorumctl: cluster.Quorumctl(t)}
}

func numberFromEnv(t *testing.T, name string) (number uint64, set bool) {
	text := os.Getenv(name)
	if text == "" {
		return 0, false
	}
	number, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return number, true
}
