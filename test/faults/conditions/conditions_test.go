package conditions

import (
	"context"
	"errors"
	"flag"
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

	// stepTimeout is several times as long as etcd needs for the longest step.
	stepTimeout = 3 * time.Minute
)

type step struct {
	name       string
	run        func(*system, context.Context) error
	minMembers int
}

var steps = []step{
	{"bootstrap", (*system).bootstrap, 1},
	{"puts", (*system).puts, 1},
	{"burst", (*system).burst, 1},
	{"watches", (*system).watches, 1},
	{"leases", (*system).leases, 1},
	{"locks", (*system).locks, 1},
	{"fill", (*system).fill, 1},
	{"lists", (*system).lists, 1},
	{"snapshot", (*system).snapshot, 1},
	{"overwrite", (*system).overwrite, 1},
	{"compact and defrag", (*system).compactAndDefragment, 1},
	{"restart", (*system).restart, 1},
	{"catch-up", (*system).catchUp, 3},
}

var logDir = flag.String("logs", "", "keep the server logs in this directory")

var conditionsSuite = testbed.Suite[conditions]{
	Name: "conditions", Dir: "testdata/conditions", Draw: choose, Seeds: 2 * len(hardships),
}

func TestMain(m *testing.M) { conditionsSuite.Main(m) }

func TestConditionsPlans(t *testing.T) { conditionsSuite.CheckPlans(t) }

func TestConditions(t *testing.T) {
	cases := conditionsSuite.Select(t)
	cgroups, err := cluster.OwnCgroups(t)
	if err != nil {
		t.Fatalf("cannot create memory cgroups: %v", err)
	}
	conditionsSuite.Run(t, cases, func(t *testing.T, c conditions, programs cluster.Release) []string {
		t.Parallel()
		t.Logf("%v; %v", c, c.sizes())
		// Both systems run at the same time, so that other load on the machine affects both.
		var theirs, ours []result
		var running sync.WaitGroup
		running.Go(func() {
			t.Run("etcd", func(t *testing.T) { theirs = newSystem(t, cluster.Etcd(t), c, cgroups).runSteps() })
		})
		running.Go(func() {
			t.Run("quorumkv", func(t *testing.T) { ours = newSystem(t, programs.Server, c, cgroups).runSteps() })
		})
		if running.Wait(); t.Failed() {
			t.FailNow()
		}
		t.Logf("%s:\n%s", t.Name(), table(theirs, ours))
		return compare(theirs, ours)
	})
}

// runSteps returns a result for each step. After a failed step it continues if all members can serve again.
func (s *system) runSteps() (results []result) {
	var broken error
	for _, st := range steps {
		if s.Members < st.minMembers {
			continue
		}
		if broken == nil && len(results) > 0 && results[len(results)-1].err != nil {
			ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
			if err := s.startAll(ctx); err != nil {
				broken = fmt.Errorf("%w: %w", errNotRun, errors.Join(s.exited(), err))
			}
			cancel()
		}
		if broken != nil {
			results = append(results, result{step: st.name, err: broken})
		} else {
			results = append(results, s.runStep(st))
		}
	}
	return results
}

func (s *system) runStep(st step) result {
	ctx, cancel := context.WithTimeout(s.t.Context(), stepTimeout)
	defer cancel()
	s.note = ""
	begin := time.Now()
	err := st.run(s, ctx)
	r := result{step: st.name, err: errors.Join(s.exited(), err), elapsed: time.Since(begin), retries: s.retries.Swap(0), note: s.note}
	if r.err != nil {
		for _, n := range s.bed.Cluster.Nodes {
			lines := slices.DeleteFunc(n.Log(1000), func(line string) bool { return strings.Contains(line, "took too long") })
			r.logs += fmt.Sprintf("\n=== %s\n%s", n.Name, strings.Join(lines[max(0, len(lines)-10):], "\n"))
		}
	}
	return r
}
