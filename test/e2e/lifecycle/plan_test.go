package lifecycle

import (
	"maps"
	"reflect"
	"slices"
	"testing"
)

func TestSeedDeterminesThePlan(t *testing.T) {
	plans := map[string]bool{}
	for seed := range uint64(200) {
		a, b := NewPlan(seed), NewPlan(seed)
		for i := range a.steps {
			if a.steps[i].String() != b.steps[i].String() || !reflect.DeepEqual(a.steps[i].after, b.steps[i].after) {
				t.Fatalf("seed %d has two plans, which differ at step %d:\n%s\n%s", seed, i, a, b)
			}
		}
		plans[a.String()] = true
	}
	if len(plans) != 200 {
		t.Errorf("200 seeds have only %d different plans", len(plans))
	}
}

// TestPlansReachEveryMistake guards against weights and conditions that make a step unreachable, or a planted bug hard to find.
func TestPlansReachEveryMistake(t *testing.T) {
	const seeds = 1000
	_, bugs := plantedBugs(t)
	seen, finders := map[string]bool{}, map[string]int{}
	for seed := range uint64(seeds) {
		plan := NewPlan(seed)
		for _, s := range plan.steps {
			seen[s.kind+"/"+string(s.mistake)] = true
		}
		for _, b := range bugs {
			if plan.firstStepWith(scenario(b.Scenario)) >= 0 {
				finders[b.Name]++
			}
		}
	}
	for _, k := range kinds {
		for _, m := range append([]mistake{noMistake}, k.mistakes...) {
			if !seen[k.name+"/"+string(m)] {
				t.Errorf("no plan has %s with the mistake %q", k.name, m)
			}
		}
	}
	for _, b := range bugs {
		t.Logf("%s: %d of %d seeds", b.Name, finders[b.Name], seeds)
		if finders[b.Name] < seeds/10 {
			t.Errorf("only %d of %d seeds can find %s, want a tenth", finders[b.Name], seeds, b.Name)
		}
	}
}

// TestCISeedsCoverEverything requires every kind of step, every kind of mistake, the scenario of every planted bug, and a step during
// an unfinished upgrade.
func TestCISeedsCoverEverything(t *testing.T) {
	missing := coverageGoals(t)
	for _, seed := range ciSeeds {
		missing = uncovered(missing, NewPlan(seed))
	}
	if len(missing) > 0 {
		t.Errorf("the seeds %v lack %q; the seeds %v cover everything", ciSeeds, slices.Sorted(maps.Keys(missing)), proposeSeeds(t))
	}
}

const duringUpgrade = "a procedure in a cluster of two builds"

func coverageGoals(t *testing.T) map[string]bool {
	goals := map[string]bool{string(twice): true, string(interrupted): true, string(wrongDirectory): true, duringUpgrade: true}
	for _, k := range kinds {
		goals[k.name] = true
	}
	_, bugs := plantedBugs(t)
	for _, b := range bugs {
		goals[b.Scenario] = true
	}
	for _, how := range []promotion{byForce, byRecover} {
		goals[string(securedFailover(how))] = true
	}
	return goals
}

func uncovered(goals map[string]bool, p Plan) map[string]bool {
	goals = maps.Clone(goals)
	for _, s := range p.steps {
		delete(goals, s.kind)
		delete(goals, string(s.mistake))
		if m := s.after; s.kind != upgrade.name && len(m.outdated) > 0 && !m.onPreviousRelease() {
			delete(goals, duringUpgrade)
		}
		for _, scenario := range s.scenarios {
			delete(goals, string(scenario))
		}
	}
	return goals
}

// proposeSeeds is a greedy set cover.
func proposeSeeds(t *testing.T) (seeds []uint64) {
	for goals := coverageGoals(t); len(goals) > 0; {
		best, fewest := uint64(0), goals
		for seed := range uint64(5000) {
			if left := uncovered(goals, NewPlan(seed)); len(left) < len(fewest) {
				best, fewest = seed, left
			}
		}
		if len(fewest) == len(goals) {
			return nil
		}
		seeds, goals = append(seeds, best), fewest
	}
	return seeds
}
