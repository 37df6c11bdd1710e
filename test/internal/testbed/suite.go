package testbed

import (
	"flag"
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

// The package comment describes these flags as the options SEEDS and PLANS.
var (
	seedList = flag.String("seeds", "", "run the plans that these seeds draw")
	planList = flag.String("plans", "", "run these stored plans or files")
)

// A Suite is a slow test of stored and drawn plans, which -short omits.
type Suite[P SuitePlan] struct {
	Name  string // in the table of suites
	Dir   string // of the stored plans
	Draw  func(seed uint64) P
	Seeds int // the number of drawn plans in a default run
}

// A Judge runs a plan on the programs of QuorumKV, and returns what is wrong with them. It fails the test only if it reaches no verdict.
type Judge[P SuitePlan] func(t *testing.T, plan P, programs cluster.Release) (problems []string)

// Main is the suite's TestMain.
func (s Suite[P]) Main(m *testing.M) {
	hosts.Isolate()
	os.Exit(m.Run())
}

// Select returns the cases that the flags select. It skips the test with -short.
func (s Suite[P]) Select(t *testing.T) []Case[P] {
	t.Helper()
	testkit.SkipIfShort(t, "takes minutes")
	hosts.Require(t)
	return s.selected(t)
}

func (s Suite[P]) selected(t *testing.T) (cases []Case[P]) {
	t.Helper()
	seeds, err := testkit.ParseSeeds(*seedList)
	testkit.Must(t, err)
	plans := strings.Fields(strings.ReplaceAll(*planList, ",", " "))
	if len(seeds) == 0 && len(plans) == 0 {
		plans, seeds = []string{"*"}, slices.Collect(testkit.Seeds(t, s.Seeds))
	}
	for _, name := range plans {
		loaded, err := s.load(name)
		testkit.Must(t, err)
		cases = append(cases, loaded...)
	}
	for _, seed := range seeds {
		cases = append(cases, Case[P]{Plan: s.Draw(seed), Name: fmt.Sprint("seed=", seed), option: fmt.Sprint("SEEDS=", seed)})
	}
	return cases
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
			for _, problem := range judge(t, c.Plan, cluster.Release{Server: cluster.QuorumKV(t), Quorumctl: cluster.Quorumctl(t)}) {
				t.Errorf("%s: %s", c.Name, problem)
			}
		})
	}
}

// command returns the command that repeats a case.
func (s Suite[P]) command(c Case[P]) string {
	return "make suite NAME=" + s.Name + " " + c.option + CommitOption()
}

// CommitEnv is the environment variable in which a suite names the commit of QUORUMKV_BIN, if it has the option COMMIT.
const CommitEnv = "QUORUMKV_COMMIT"

// CommitOption returns the option COMMIT of this run after a space, or "" if the current build is tested.
func CommitOption() string {
	if commit := os.Getenv(CommitEnv); commit != "" {
		return " COMMIT=" + commit
	}
	return ""
}

// CheckPlans runs no cluster. It checks that the stored plans are valid, and that drawn plans are valid and can be stored. It returns the
// stored plans.
func (s Suite[P]) CheckPlans(t *testing.T) []Case[P] {
	t.Helper()
	cases, err := s.load("*")
	testkit.Must(t, err)
	for seed := range uint64(200) {
		drawn := Case[P]{Plan: s.Draw(seed)}
		if parsed, err := parseCase[P]([]byte(drawn.String())); err != nil || !reflect.DeepEqual(parsed, drawn) {
			t.Fatalf("seed %d draws\n%vwhich reads as\n%verror: %v", seed, drawn, parsed, err)
		}
	}
	return cases
}
