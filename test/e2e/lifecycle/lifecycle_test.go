package lifecycle

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

var (
	newSeeds   = flag.Uint64("new-seeds", 0, "run this many new seeds in place of those of CI")
	soak       = flag.Duration("soak", 0, "run new seeds for this long in place of those of CI")
	wantedStep = flag.String("step", "", "omit the new seeds that lack a step of this name")
)

// ciSeeds run in "make test-full". TestCISeedsCoverEverything says what they must cover, and proposes others when they no longer do.
var ciSeeds = []uint64{321, 6206, 11999, 7512539}

// TestLifecycle runs the seeds of CI, the seed in QUORUMKV_SEED, or new seeds.
func TestLifecycle(t *testing.T) {
	if *newSeeds > 0 || *soak > 0 {
		runNewSeeds(t)
		return
	}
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

// runNewSeeds runs consecutive seeds until one fails. The first seed is random, or the one in QUORUMKV_SEED. The flag -parallel sets how
// many run at a time.
func runNewSeeds(t *testing.T) {
	end := time.Now().Add(*soak)
	more := func(started uint64) bool { return started < *newSeeds || time.Now().Before(end) }
	first := rand.Uint64N(1e9)
	if testkit.Replaying() {
		first = testkit.Seed(t)
	}
	wanted := *wantedStep
	if wanted != "" && !slices.ContainsFunc(kinds, func(k kind) bool { return k.name == wanted }) {
		t.Fatalf("-step: there is no step %q", wanted)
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
