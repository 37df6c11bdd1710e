package main

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// argumentsOfHint returns the arguments that a shell passes to the command which follows a label.
func argumentsOfHint(t *testing.T, output, label string) []string {
	t.Helper()
	command := regexp.MustCompile(label + `quorum(?:ctl|kv) (.*)`).FindStringSubmatch(output)
	if command == nil {
		t.Fatalf("no command in\n%s", output)
	}
	words, err := exec.Command("sh", "-c", `printf '%s\n' `+command[1]).Output()
	if err != nil {
		t.Fatalf("%s: %v", command[1], err)
	}
	return strings.Split(strings.TrimSuffix(string(words), "\n"), "\n")
}

func TestCommandsOfRecoverSurviveAShell(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "it's my $(echo data)")
	writeMarkers(t, dir)
	leaveMember(t, filepath.Join(dir, datadir.Member), sampleOfThree)
	done := runAs(t, "quorumctl", argumentsOfHint(t, runAs(t, "quorumctl", "recover", dir, "--plan"), "To do it: ")...)
	if start := argumentsOfHint(t, done, "  "); !slices.Contains(start, dir+".recovered") {
		t.Errorf("the start command has the arguments %q", start)
	}
}

func TestOfflineCommandsEscapeControlCharacters(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1\x1b[2J")
	leaveMember(t, dir, sampleOfThree, &apply.Change{Kind: apply.AddMember, Member: 0xa9, PeerURLs: []string{"http://n9\x1b[2J:2380"}})
	for _, args := range [][]string{{"recover", dir, "--plan"}, {"check", "files", dir}} {
		if output := runAs(t, "quorumctl", args...); strings.Contains(output, "\x1b") || !strings.Contains(output, "[2J") {
			t.Errorf("%s printed %q", args[0], output)
		}
	}
}
