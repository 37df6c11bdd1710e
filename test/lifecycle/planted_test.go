package lifecycle

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/mutant"
)

const plantedEnv = "QUORUMKV_PLANTED"

// TestEditsMatchTheSources fails when the code that a planted bug edits has changed.
func TestEditsMatchTheSources(t *testing.T) {
	for _, b := range Bugs {
		if err := mutant.Check("../..", b.Edits); err != nil || len(b.Edits) == 0 {
			t.Errorf("bug %s with %d edits: %v", b.Name, len(b.Edits), err)
		}
	}
}

// TestPlantedBugsAreFound runs a seed of CI on a build with each bug. TestLifecycle shows that the same seed passes without it.
func TestPlantedBugsAreFound(t *testing.T) {
	if os.Getenv(plantedEnv) == "" {
		t.Skipf("set %s=1, as make zoo does", plantedEnv)
	}
	for _, b := range Bugs {
		t.Run(b.Name, func(t *testing.T) {
			binary, err := mutant.Build(b.Command, b.Edits)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { os.RemoveAll(filepath.Dir(binary)) })
			programs := programsUnderTest(t)
			if b.Command == ServerCommand {
				programs.Server = binary
			} else {
				programs.Quorumctl = binary
			}

			plan, at := earliestPlan(t, b)
			failure := Run(t, plan, programs)
			if failure == nil {
				t.Fatalf("seed %d passes, want a violation of %q at step %d", plan.Seed, b.Check, at)
			}
			if failure.Check != b.Check || len(failure.Plan.steps)-1 != at {
				t.Fatalf("%s\n%vwant a violation of %q at step %d", failure.Logs, failure, b.Check, at)
			}
			t.Logf("found: seed %d, step %d violates %q: %s", plan.Seed, at, failure.Check, failure.Text)
		})
	}
}

// earliestPlan returns the plan of CI that reaches the bug in the fewest steps.
func earliestPlan(t *testing.T, b Bug) (earliest Plan, at int) {
	at = stepsPerPlan
	for _, seed := range ciSeeds {
		if plan := NewPlan(seed); b.ShowsAt(plan) >= 0 && b.ShowsAt(plan) < at {
			earliest, at = plan, b.ShowsAt(plan)
		}
	}
	if at == stepsPerPlan {
		t.Fatalf("no seed of CI has a step in which %s", b.scenario)
	}
	return earliest, at
}
