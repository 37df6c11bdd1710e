package lifecycle

import (
	"flag"
	"os"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/planted"
)

var plantedBug = flag.String("bug", "", "the bug that TestPlantedBugIsFound plants")

// plantedBugs returns the bugs that the lifecycle test must find.
func plantedBugs(t *testing.T) (planted.Tree, []planted.Bug) {
	t.Helper()
	tree, err := planted.FindTree()
	testkit.Must(t, err)
	bugs, err := tree.Bugs()
	testkit.Must(t, err)
	return tree, slices.DeleteFunc(bugs, func(b planted.Bug) bool { return b.Detector != planted.Lifecycle })
}

func TestPlantedBugsNameChecks(t *testing.T) {
	checks := []Check{Procedure, Available, Membership, OneCluster, Data, Compression, Revisions, Watchable, Resync, Users, Access, Revocation, History}
	_, bugs := plantedBugs(t)
	for _, b := range bugs {
		if !slices.Contains(checks, Check(b.Violates[0])) {
			t.Errorf("%s: %q is not among the checks %q", b.Position, b.Violates[0], checks)
		}
	}
}

// TestPlantedBugIsFound runs a seed of CI on a build with one bug. TestLifecycle shows that the same seed passes without it.
func TestPlantedBugIsFound(t *testing.T) {
	name := *plantedBug
	if name == "" {
		t.Skip("the suite zoo runs this test with the name of a bug in -bug")
	}
	tree, bugs := plantedBugs(t)
	b, err := planted.Find(bugs, name)
	testkit.Must(t, err)
	command, check := b.Args[0], Check(b.Violates[0])
	binary, err := tree.Build(t.TempDir(), command, b.Edits)
	testkit.Must(t, err)
	programs := programsUnderTest(t)
	if command == planted.Server {
		programs.Server = binary
	} else {
		programs.Quorumctl = binary
	}

	plan, at := earliestPlan(t, scenario(b.Scenario))
	failure := Run(t, plan, programs)
	if failure == nil {
		t.Fatalf("seed %d passes, want a violation of %q at step %d", plan.Seed, check, at)
	}
	if failure.Check != check || len(failure.Plan.steps)-1 != at {
		t.Fatalf("%s\n%vwant a violation of %q at step %d", failure.Logs, failure, check, at)
	}
	testkit.Must(t, os.RemoveAll(failure.Evidence))
	t.Logf("found: seed %d, step %d violates %q: %s", plan.Seed, at, failure.Check, failure.Text) // test/faults/zoo reads this line
}

// earliestPlan returns the plan of CI that completes the scenario in the fewest steps.
func earliestPlan(t *testing.T, s scenario) (earliest Plan, at int) {
	at = stepsPerPlan
	for _, seed := range ciSeeds {
		plan := NewPlan(seed)
		if step := plan.firstStepWith(s); step >= 0 && step < at {
			earliest, at = plan, step
		}
	}
	if at == stepsPerPlan {
		t.Fatalf("no seed of CI has a step in which %s", s)
	}
	return earliest, at
}
