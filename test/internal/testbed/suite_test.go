package testbed

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestSelection(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"hung-a", "hung-b", "other"} {
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name+planSuffix), []byte("members: 3\nsteps:\n  - hung-syncs on 0\n"), 0o600))
	}
	file := filepath.Join(dir, "other.yaml")
	suite := Suite[Plan]{Name: "example", Dir: dir, Draw: func(uint64) Plan { return Plan{Members: 3} }, Seeds: 2}
	for name, tc := range map[string]struct {
		seeds, plans, commit string
		want                 []string
	}{
		"default": {want: []string{"PLANS=hung-a", "PLANS=hung-b", "PLANS=other", "SEEDS=7"}},
		"stored":  {plans: "*", want: []string{"PLANS=hung-a", "PLANS=hung-b", "PLANS=other"}},
		"pattern": {plans: "hung-*", want: []string{"PLANS=hung-a", "PLANS=hung-b"}},
		"file":    {plans: file, want: []string{"PLANS=" + file}},
		"seeds":   {seeds: "1..2", commit: "abc", want: []string{"SEEDS=1 COMMIT=abc", "SEEDS=2 COMMIT=abc"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(testkit.SeedEnv, "7")
			t.Setenv(CommitEnv, tc.commit)
			testkit.SetFlag(t, "seeds", tc.seeds)
			testkit.SetFlag(t, "plans", tc.plans)
			var got []string
			for _, c := range suite.selected(t) {
				got = append(got, suite.command(c)[len("make suite NAME=example "):])
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
	if _, err := suite.load("misspelled"); err == nil {
		t.Error("a name that matches no plan is accepted")
	}
}

func TestMalformedFiles(t *testing.T) {
	for _, text := range []string{"", "members: 0", "members: 3\nstep: []", "members: 3\nsteps: [meteor on 0]", "members: 3\nsteps: [sigkill on 4]"} {
		if c, err := parseCase[Plan]([]byte(text)); err == nil {
			t.Errorf("%q reads as\n%v", text, c)
		}
	}
}
