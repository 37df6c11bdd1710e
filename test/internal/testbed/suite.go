package testbed

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

// The Makefile sets these environment variables from its options STORED and COMMIT.
const (
	storedEnv = "QUORUMKV_STORED"
	commitEnv = "QUORUMKV_COMMIT"
)

// A Suite is a slow test of stored and drawn plans, which only its make target runs.
type Suite[P SuitePlan] struct {
	Target string
	// Env is the environment variable that enables the suite. Env_SEEDS and Env_PLANS hold the target's options SEEDS and PLANS.
	Env string
	// OptionPrefix precedes SEEDS and PLANS in both places, if the target has several suites.
	OptionPrefix string

	Dir   string // of the stored plans
	Draw  func(seed uint64) P
	Seeds int // the number of drawn plans in a default run
}

// A Judge runs a plan on the programs of QuorumKV, and returns what is wrong with them. It fails the test only if it reaches no verdict.
type Judge[P SuitePlan] func(t *testing.T, plan P, programs cluster.Release) (problems []string)

// Main is the suite's TestMain.
func (s Suite[P]) Main(m *testing.M) {
	if os.Getenv(s.Env) != "" {
		hosts.Isolate()
	}
	os.Exit(m.Run())
}

// Select returns the cases that the target's options select. It skips the test if the suite is not enabled, or if no case is selected.
func (s Suite[P]) Select(t *testing.T) []Case[P] {
	t.Helper()
	if os.Getenv(s.Env) == "" {
		t.Skip("takes minutes: run make " + s.Target)
	}
	hosts.Require(t)
	cases := s.selected(t)
	if len(cases) == 0 {
		t.Skip("the options select only the target's other suite")
	}
	return cases
}

func (s Suite[P]) selected(t *testing.T) (cases []Case[P]) {
	t.Helper()
	prefix := s.Env + "_" + s.OptionPrefix
	seeds, err := testkit.ParseSeeds(os.Getenv(prefix + "SEEDS"))
	testkit.Must(t, err)
	plans := strings.Fields(strings.ReplaceAll(os.Getenv(prefix+"PLANS"), ",", " "))
	stored := os.Getenv(storedEnv)
	if !slices.Contains([]string{"", "current", "release"}, stored) {
		t.Fatalf("STORED is %q: want current or release", stored)
	}
	if !s.hasSelection() {
		plans = []string{"*"}
		if stored == "" {
			seeds = slices.Collect(testkit.Seeds(t, s.Seeds))
		}
	}
	for _, name := range plans {
		loaded, err := s.load(name)
		testkit.Must(t, err)
		cases = append(cases, loaded...)
	}
	for _, seed := range seeds {
		cases = append(cases, Case[P]{Plan: s.Draw(seed), Name: fmt.Sprint("seed=", seed), option: fmt.Sprint(s.OptionPrefix, "SEEDS=", seed)})
	}
	return cases
}

// hasSelection reports whether an option selects seeds or plans for any suite of the target.
func (s Suite[P]) hasSelection() bool {
	return slices.ContainsFunc(os.Environ(), func(variable string) bool {
		name, value, _ := strings.Cut(variable, "=")
		selects := strings.HasSuffix(name, "_SEEDS") || strings.HasSuffix(name, "_PLANS")
		return strings.HasPrefix(name, s.Env+"_") && selects && value != ""
	})
}

// Run runs each case as a subtest. The judge decides whether it is a parallel one.
func (s Suite[P]) Run(t *testing.T, cases []Case[P], judge Judge[P]) {
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) {
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("the plan:\n%vrepeat with: %s", c, s.command(c))
				}
			})
			if os.Getenv(storedEnv) == "release" {
				c.mustFail(t, judge)
				return
			}
			for _, problem := range judge(t, c.Plan, cluster.Release{Server: cluster.QuorumKV(t), Quorumctl: cluster.Quorumctl(t)}) {
				t.Errorf("%s: %s", c.Name, problem)
			}
		})
	}
}

// mustFail checks that a stored plan still finds its fault.
func (c Case[P]) mustFail(t *testing.T, judge Judge[P]) {
	if c.FailsOn == "" {
		t.Skip("the plan names no commit on which it fails reliably")
	}
	release, err := cluster.Released(c.FailsOn)
	testkit.Must(t, err)
	problems := judge(t, c.Plan, release)
	if i := slices.IndexFunc(problems, func(problem string) bool { return strings.Contains(problem, c.FailsWith) }); i >= 0 {
		t.Logf("%s fails on %s as expected: %s", c.Name, c.FailsOn, problems[i])
	} else {
		t.Errorf("%s does not fail on %s with %q; its problems: %q", c.Name, c.FailsOn, c.FailsWith, problems)
	}
}

// command returns the command that repeats a case.
func (s Suite[P]) command(c Case[P]) string {
	command := "make " + s.Target + " " + c.option
	if os.Getenv(storedEnv) == "release" {
		return command + " STORED=release"
	}
	if commit := os.Getenv(commitEnv); commit != "" {
		return command + " COMMIT=" + commit
	}
	return command
}

// CheckPlans runs no cluster. It checks that the stored plans are complete, and that drawn plans are valid and can be stored. It returns the
// stored plans.
func (s Suite[P]) CheckPlans(t *testing.T) []Case[P] {
	t.Helper()
	stored, err := s.load("*")
	testkit.Must(t, err)
	for _, c := range stored {
		if (c.FailsOn == "") != (c.FailsWith == "") {
			t.Errorf("%s needs both fails-on and fails-with", c.Name)
		}
	}
	for seed := range uint64(200) {
		drawn := Case[P]{Plan: s.Draw(seed)}
		if parsed, err := parseCase[P]([]byte(drawn.String())); err != nil || !reflect.DeepEqual(parsed, drawn) {
			t.Fatalf("seed %d draws\n%vwhich reads as\n%verror: %v", seed, drawn, parsed, err)
		}
	}
	return stored
}
