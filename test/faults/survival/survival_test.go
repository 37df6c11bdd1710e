package survival

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const (
	survived = "survived"
	// A stream that requires a leader lasts for three election timeouts without one, and silence takes another to notice. Both allow for
	// the interval between heartbeats.
	leaderGrace, detection = 2800 * time.Millisecond, 900 * time.Millisecond
)

var suite = testbed.Suite[plan]{Name: "survival", Dir: "testdata", Draw: drawPlan, Seeds: 60}

func TestMain(m *testing.M) { suite.Main(m) }

func TestSurvival(t *testing.T) {
	cases := suite.Select(t)
	applications := buildApplications(t)
	var mu sync.Mutex
	total := map[string]int{}
	t.Cleanup(func() { t.Log("total:", total) })
	suite.Run(t, cases, func(t *testing.T, p plan, programs cluster.Release) []string {
		t.Parallel()
		counts, problems := compare(t, p, programs.Server, applications)
		t.Logf("%s: %v, healed after %v: %v", t.Name(), p.Describe(), p.Duration, counts)
		mu.Lock()
		defer mu.Unlock()
		for outcome, n := range counts {
			total[outcome] += n
		}
		return problems
	})
}

// compare runs a plan on both systems. It counts the actors by outcome, and describes those that fared worse on QuorumKV.
func compare(t *testing.T, p plan, server cluster.Program, applications map[string]string) (counts map[string]int, problems []string) {
	var etcd, ours map[string]record
	var left int
	var runs sync.WaitGroup
	runs.Go(func() {
		t.Run("etcd", func(t *testing.T) { etcd, _ = startTrial(t, p, cluster.Etcd(t)).run(applications) })
	})
	t.Run("quorumkv", func(t *testing.T) { ours, left = startTrial(t, p, server).run(applications) })
	if runs.Wait(); t.Failed() {
		t.FailNow()
	}
	counts = map[string]int{"watchers that left a running member": left}
	for _, a := range p.Actors {
		want, got := etcd[a.Name], ours[a.Name]
		switch reason := exemption(p, a, want, got); {
		case want.end != survived && got.end == survived:
			counts["survived only here"]++
			t.Logf("survived only here: %v: ended on etcd with %q after %v", a, want.end, want.ended)
		case want.end != survived:
			counts["ended on both"]++
		case got.end == survived && sameEvents(want.events, got.events):
			counts["same"]++
		case reason != "":
			counts["exempt: "+reason]++
			t.Logf("exempt: %v: ended with %q after %v", a, got.end, got.ended)
		default:
			counts["worse"]++
			problems = append(problems, fmt.Sprintf("%v: ended with %q after %v\n got %q\nwant %q", a, got.end, got.ended, got.events, want.events))
		}
	}
	return counts, problems
}

// sameEvents allows a previous value that etcd has lost to a compaction.
func sameEvents(etcd, ours []string) bool {
	return slices.EqualFunc(etcd, ours, func(want, got string) bool { return got == want || strings.HasPrefix(got, want+" was ") })
}

// exemption says why an actor that survived on etcd may differ here, or returns "".
func exemption(p plan, a actor, etcd, ours record) string {
	// clientv3 resumes a watch that has neither a start revision nor a response at the revision of its creation, and so receives a write
	// that precedes the watch. An application loses nothing if that happens only on etcd.
	early := len(eventsBeforeWatches)
	etcdWentBack := !a.has("revision") && len(etcd.events) >= early && slices.Equal(etcd.events[:early], eventsBeforeWatches)
	if etcdWentBack && ours.end == survived && sameEvents(etcd.events[early:], ours.events) {
		return "etcd delivered a write from before the watch"
	}
	if len(ours.events) > len(etcd.events) || !sameEvents(etcd.events[:len(ours.events)], ours.events) {
		return ""
	}
	endedWith := func(text string) bool { return strings.Contains(ours.end, text) || ours.end == "observer lost" } // Observe hides errors
	faulty := slices.Contains(p.faulty(), a.member)
	killed, grace := p.kills(a.member), leaderGrace
	if p.Steps[0].Fault != testbed.Kill {
		grace += detection
	}
	later := slices.Concat(p.During, p.After)
	compacts := slices.ContainsFunc(later, func(name string) bool { return strings.HasPrefix(name, "compact") })
	setsPassword := slices.Contains(later, "same-password")
	logsInAgain := killed && a.version != "3.4"
	switch {
	// On both systems, the client's own reconnection races with the compaction.
	case killed && compacts && endedWith("compacted"):
		return "compacted after a kill"
	// On both systems, the password can be set between the client's login and the watch that it reopens with that token.
	case logsInAgain && setsPassword && endedWith("invalid auth token"):
		return "password set after a kill"
	// The actor has asked for this error. The timing of elections decides whether a member has no leader for long enough. Unlike etcd, a
	// member also sends it while its writes are stuck.
	case a.has("require-leader") && (faulty || !p.keepsQuorum()) && endedWith("no leader") && ours.ended >= grace:
		return "no leader"
	}
	return ""
}
