package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/planted"
)

func selected(tree planted.Tree, s selection, bugs []planted.Bug) string {
	bugs, err := s.filter(tree, bugs)
	if err != nil {
		return "error"
	}
	var names []string
	for _, b := range bugs {
		names = append(names, b.Name)
	}
	return strings.Join(names, " ")
}

func TestSelection(t *testing.T) {
	bugs := []planted.Bug{
		{Name: "lease", Detector: planted.Sim, Edits: []planted.Edit{{File: "raftnode/node.go"}, {File: "storage/wal/wal.go"}}},
		{Name: "lease-clock", Detector: planted.Test, Edits: []planted.Edit{{File: "storage/watch/hub.go"}}},
	}
	for s, want := range map[selection]string{
		{}:                                   "lease lease-clock",
		{name: "lease"}:                      "lease",
		{name: "clock|lease-.*"}:             "lease-clock",
		{name: "("}:                          "error",
		{files: "storage/wal/"}:              "lease",
		{files: "cmd,storage/watch/hub.go"}:  "lease-clock",
		{files: "storage/wa"}:                "error",
		{files: "storage", detector: "test"}: "lease-clock",
	} {
		if got := selected("", s, bugs); got != want {
			t.Errorf("%+v selects %q, want %q", s, got, want)
		}
	}
}

func TestEachBugIsInOneFifth(t *testing.T) {
	var bugs []planted.Bug
	for i := range 100 {
		bugs = append(bugs, planted.Bug{Name: fmt.Sprint("bug-", i)})
	}
	var all []string
	for fifth := uint(1); fifth <= 5; fifth++ {
		names := strings.Fields(selected("", selection{fifth: fifth}, bugs))
		if len(names) < 10 {
			t.Errorf("fifth %d has only %q", fifth, names)
		}
		all = append(all, names...)
	}
	if slices.Sort(all); len(all) != len(bugs) || len(slices.Compact(all)) != len(bugs) {
		t.Errorf("the fifths do not divide the bugs: %q", all)
	}
}

func TestSelectionSinceRevision(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip(err)
	}
	tree := planted.Tree(t.TempDir())
	git := func(args ...string) {
		t.Helper()
		cmd := exec.Command("git", append([]string{"-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)...)
		cmd.Dir, cmd.Env = string(tree), []string{"GIT_CONFIG_NOSYSTEM=1"}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("git %v: %v\n%s", args, err, out)
		}
	}
	var bugs []planted.Bug
	for _, name := range []string{"same", "edited", "renamed", "untracked"} {
		testkit.Must(t, os.WriteFile(tree.Path(name), []byte(name), 0o600))
		bugs = append(bugs, planted.Bug{Name: name, Edits: []planted.Edit{{File: name}}})
	}
	git("init")
	git("add", "same", "edited", "renamed")
	git("commit", "-m", "First")
	git("mv", "renamed", "other")
	testkit.Must(t, os.WriteFile(tree.Path("edited"), nil, 0o600))
	if got, want := selected(tree, selection{since: "HEAD"}, bugs), "edited renamed untracked"; got != want {
		t.Errorf("selected %q, want %q", got, want)
	}
}
