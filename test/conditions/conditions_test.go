package conditions

import (
	"context"
	"errors"
	"fmt"
	"os"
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
	enableEnv     = "QUORUMKV_CONDITIONS"
	seedsEnv      = "QUORUMKV_CONDITIONS_SEEDS"
	faultSeedsEnv = "QUORUMKV_CONDITIONS_FAULT_SEEDS"
	logsEnv       = "QUORUMKV_CONDITIONS_LOGS"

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

func TestMain(m *testing.M) {
	if os.Getenv(enableEnv) != "" {
		hosts.Isolate()
	}
	os.Exit(m.Run())
}

// selectedSeeds returns the seeds in an environment variable. It skips the test if only seeds of the other kind are selected.
func selectedSeeds(t *testing.T, env string) []uint64 {
	if os.Getenv(enableEnv) == "" {
		t.Skip("takes minutes for each seed: run make conditions")
	}
	seeds, err := testkit.ParseSeeds(os.Getenv(env))
	if err != nil {
		t.Fatalf("%s: %v", env, err)
	}
	if os.Getenv(env) == "" && os.Getenv(seedsEnv)+os.Getenv(faultSeedsEnv) != "" {
		t.Skip("only seeds of the other kind are selected")
	}
	hosts.Require(t)
	return seeds
}

func TestConditions(t *testing.T) {
	seeds := selectedSeeds(t, seedsEnv)
	cgroups, err := cluster.OwnCgroups(t)
	if err != nil {
		t.Fatalf("cannot create memory cgroups: %v", err)
	}
	if len(seeds) == 0 {
		seeds = slices.Collect(testkit.Seeds(t, 2*len(hardships)))
	}
	etcd, quorumkv := cluster.Etcd(t), cluster.QuorumKV(t)
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			c := choose(seed)
			t.Logf("seed %d: %v; %v", seed, c, c.sizes())
			// Both systems run at the same time, so that other load on the machine affects both.
			var theirs, ours []result
			var running sync.WaitGroup
			running.Go(func() { t.Run("etcd", func(t *testing.T) { theirs = newSystem(t, etcd, c, cgroups).runSteps() }) })
			running.Go(func() { t.Run("quorumkv", func(t *testing.T) { ours = newSystem(t, quorumkv, c, cgroups).runSteps() }) })
			running.Wait()
			if !t.Failed() {
				t.Logf("seed %d:\n%s", seed, table(theirs, ours))
				for _, problem := range compare(theirs, ours) {
					t.Errorf("seed %d: %s", seed, problem)
				}
			}
			if t.Failed() {
				t.Logf("repeat with: make conditions SEEDS=%d", seed)
			}
		})
	}
}

// runSteps returns a result for each step. After a failed step it continues if all members can serve again.
func (s *system) runSteps() (results []result) {
	var broken error
	for _, st := range steps {
		if s.members < st.minMembers {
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
	for _, n := range s.cluster.Nodes {
		s.saveLog(n)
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
		for _, n := range s.cluster.Nodes {
			lines := slices.DeleteFunc(n.Log(1000), func(line string) bool { return strings.Contains(line, "took too long") })
			r.logs += fmt.Sprintf("\n=== %s\n%s", n.Name, strings.Join(lines[max(0, len(lines)-10):], "\n"))
		}
	}
	return r
}
