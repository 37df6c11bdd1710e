package availability

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/planted"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// departure is an optimization of Raft that etcd does not have.
type departure struct {
	name       string
	disable    planted.Edit
	conditions []condition
}

// condition is a setting in which a departure should lower the latency.
type condition struct {
	name       string
	roundTrip  time.Duration
	leaderSync time.Duration // of the first leader
	pinned     bool          // automatic leader placement is off
}

var departures = []departure{
	{
		name: "follower-side commit",
		disable: planted.Edit{
			File: "raftnode/commit_follower.go",
			Old:  "func (f *followerCommit) acknowledge() {\n",
			New:  "func (f *followerCommit) acknowledge() {\n\treturn\n",
		},
		conditions: []condition{
			{name: "round trip 2 ms", roundTrip: 2 * time.Millisecond, leaderSync: normalSync},
			{name: "round trip 40 ms", roundTrip: 40 * time.Millisecond, leaderSync: normalSync},
		},
	},
	{
		name: "proposing during a slow sync",
		disable: planted.Edit{
			File: "raftnode/work.go",
			Old:  "func (w *workMonitor) proposesDuringWrite() bool {\n",
			New:  "func (w *workMonitor) proposesDuringWrite() bool {\n\treturn false\n",
		},
		conditions: []condition{
			{name: "leader sync 50 ms", leaderSync: 50 * time.Millisecond},
			{name: "leader sync 150 ms", leaderSync: 150 * time.Millisecond},
			{name: "leader sync 50 ms, no placement", leaderSync: 50 * time.Millisecond, pinned: true},
			{name: "leader sync 150 ms, no placement", leaderSync: 150 * time.Millisecond, pinned: true},
		},
	},
}

// TestDepartures measures the median put through a follower of three members, with and without each departure. Both builds run at the
// same time, so that other load on the machine affects both.
func TestDepartures(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	hosts.Require(t)
	tree, err := planted.FindTree()
	testkit.Must(t, err)
	build := func(edits ...planted.Edit) cluster.Program {
		path, err := tree.Build(t.TempDir(), planted.Server, edits)
		testkit.Must(t, err)
		return cluster.Program{Name: "quorumkv", Path: path}
	}
	unchanged := build()
	fmt.Print(tableLine([]string{"Departure", "Condition", "Median put with it", "Without it", "Gain"}))
	for _, d := range departures {
		disabled := build(d.disable)
		for _, c := range d.conditions {
			var with, without followerPuts
			var running sync.WaitGroup
			running.Go(func() { t.Run(c.name+" with", func(t *testing.T) { with = c.measure(t, unchanged) }) })
			running.Go(func() { t.Run(c.name+" without", func(t *testing.T) { without = c.measure(t, disabled) }) })
			running.Wait()
			if with.median > 0 && without.median > 0 {
				gain := fmt.Sprintf("%.0f %%", 100*(1-with.median.Seconds()/without.median.Seconds()))
				fmt.Print(tableLine([]string{d.name, c.name, with.String(), without.String(), gain}))
			}
		}
	}
}

// TestDeparturesCanBeDisabled keeps the edits current, because TestDepartures runs only in the release gate.
func TestDeparturesCanBeDisabled(t *testing.T) {
	tree, err := planted.FindTree()
	testkit.Must(t, err)
	for _, d := range departures {
		if _, err := tree.Apply([]planted.Edit{d.disable}); err != nil {
			t.Errorf("%s: %v", d.name, err)
		}
	}
}

// followerPuts is the result of one build in one condition.
type followerPuts struct {
	median           time.Duration
	moved            time.Duration // until the first leader change; 0 without one
	medianBeforeMove time.Duration
}

func (p followerPuts) String() string {
	text := fmt.Sprintf("%.1f ms", 1000*p.median.Seconds())
	if p.moved > 0 {
		text += fmt.Sprintf(" (%.1f ms until the leader moved after %s s)", 1000*p.medianBeforeMove.Seconds(), seconds(p.moved, 1))
	}
	return text
}

// measure sends puts at a fixed rate through a follower with a healthy disk. It switches to the other one if that follower is elected.
func (c condition) measure(t *testing.T, program cluster.Program) followerPuts {
	const length, interval = 30 * time.Second, 40 * time.Millisecond
	s := startSystem(t, program, &row{members: 3, scenario: scenario{roundTrip: c.roundTrip}, prepare: func(s *system, _ cluster.Program) {
		for _, m := range s.Members {
			m.Set(fmt.Sprint("--auto-leader-placement=", !c.pinned))
		}
	}})
	first, term := s.Cluster.LeaderAfter(0)
	through, spare := (first+1)%3, (first+2)%3
	s.Begin(testbed.Step{Fault: testbed.SlowSyncs, Strength: int(c.leaderSync.Milliseconds()), On: testbed.Only(first)})

	var (
		latencies  = make([]time.Duration, length/interval)
		beforeMove int // the number of puts
		seenTerm   atomic.Uint64
		puts       sync.WaitGroup
	)
	defer puts.Wait()
	begin := time.Now()
	for i := range latencies {
		time.Sleep(time.Until(begin.Add(time.Duration(i) * interval)))
		if seenTerm.Load() > term {
			var elected int
			if elected, term = s.Cluster.LeaderAfter(term); elected == through {
				through, spare = spare, through
			}
			if beforeMove == 0 {
				beforeMove = i
			}
		}
		client := s.Cluster.Client(through)
		puts.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
			defer cancel()
			sent := time.Now()
			response, err := client.Put(ctx, "key", "value")
			latencies[i] = time.Since(sent)
			if err != nil {
				t.Errorf("put %d: %v", i, err)
				return
			}
			seenTerm.Store(response.Header.RaftTerm)
		})
	}
	puts.Wait()
	return followerPuts{
		median:           median(slices.Clone(latencies)),
		moved:            time.Duration(beforeMove) * interval,
		medianBeforeMove: median(latencies[:beforeMove]),
	}
}
