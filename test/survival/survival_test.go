package survival

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/cluster"
	"github.com/quorumkv/quorumkv/test/hosts"
)

const (
	survived = "survived"
	// A stream that requires a leader lasts for three election timeouts without one, and silence takes another to notice. Both allow for
	// the interval between heartbeats.
	leaderGrace, detection = 2800 * time.Millisecond, 900 * time.Millisecond
)

var suite = hosts.Suite{Target: "survival", Env: "QUORUMKV_SURVIVAL"}

func TestMain(m *testing.M) { suite.Main(m) }

func TestSurvival(t *testing.T) {
	seeds := suite.Seeds(t)
	if len(seeds) == 0 {
		seeds = slices.Collect(testkit.Seeds(t, 60))
	}
	programs := buildApplications(t)
	var mu sync.Mutex
	total := map[string]int{}
	t.Cleanup(func() { t.Log("total:", total) })
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			p := drawPlan(seed)
			counts := compare(t, p, programs)
			t.Logf("make survival SEEDS=%d: %v: %v", seed, p, counts)
			mu.Lock()
			defer mu.Unlock()
			for outcome, n := range counts {
				total[outcome] += n
			}
		})
	}
}

// compare runs a plan on both systems, and counts the actors by outcome.
func compare(t *testing.T, p plan, programs map[string]string) map[string]int {
	var etcd, ours map[string]record
	var left int
	var runs sync.WaitGroup
	runs.Go(func() {
		t.Run("etcd", func(t *testing.T) { etcd, _ = startTestbed(t, p, cluster.Etcd(t)).run(programs) })
	})
	t.Run("quorumkv", func(t *testing.T) { ours, left = startTestbed(t, p, cluster.QuorumKV(t)).run(programs) })
	if runs.Wait(); t.Failed() {
		return nil
	}
	counts := map[string]int{"watchers that left a running member": left}
	for _, a := range p.actors {
		want, got := etcd[a.Name], ours[a.Name]
		switch reason := exemption(p, a, want, got); {
		case want.end != survived && got.end == survived:
			counts["survived only here"]++
		case want.end != survived:
			counts["ended on both"]++
		case got.end == survived && sameEvents(want.events, got.events):
			counts["same"]++
		case reason != "":
			counts["exempt: "+reason]++
			t.Logf("exempt: %v: ended with %q after %v", a, got.end, got.ended)
		default:
			counts["worse"]++
			t.Errorf("%v: ended with %q after %v\n got %q\nwant %q", a, got.end, got.ended, got.events, want.events)
		}
	}
	return counts
}

// sameEvents allows a previous value that etcd has lost to a compaction.
func sameEvents(etcd, ours []string) bool {
	return slices.EqualFunc(etcd, ours, func(want, got string) bool { return got == want || strings.HasPrefix(got, want+" was ") })
}

// exemption says why an actor that survived on etcd may differ here, or returns "".
func exemption(p plan, a actor, etcd, ours record) string {
	if len(ours.events) > len(etcd.events) || !sameEvents(etcd.events[:len(ours.events)], ours.events) {
		return ""
	}
	endedWith := func(text string) bool { return strings.Contains(ours.end, text) || ours.end == "observer lost" } // Observe hides errors
	faulty := slices.Contains(p.faulty, a.member)
	killed, grace := faulty && p.fault.name == kill.name, leaderGrace
	if p.fault.name != kill.name {
		grace += detection
	}
	compacts := slices.ContainsFunc(slices.Concat(p.during, p.after), func(step string) bool { return strings.HasPrefix(step, "compact") })
	switch {
	// On both systems, the client's own reconnection races with the compaction.
	case killed && compacts && endedWith("compacted"):
		return "compacted after a kill"
	// The actor has asked for this error. The timing of elections decides whether a member has no leader for long enough. Unlike etcd, a
	// member also sends it while its writes are stuck.
	case a.has("require-leader") && (faulty || !p.keepsQuorum()) && endedWith("no leader") && ours.ended >= grace:
		return "no leader"
	}
	return ""
}
