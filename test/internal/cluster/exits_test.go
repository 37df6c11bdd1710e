package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// recorder collects the errors that the harness reports, instead of failing the test.
type recorder struct {
	*testing.T
	errors []string
}

func (r *recorder) Errorf(format string, args ...any) {
	r.errors = append(r.errors, fmt.Sprintf(format, args...))
}

// expectError returns a T on which the harness must report exactly one error with a text, or none if the text is empty.
func expectError(t *testing.T, text string) T {
	r := &recorder{T: t}
	t.Cleanup(func() { // runs after the cleanup of the harness
		want := min(len(text), 1)
		if len(r.errors) != want || !strings.Contains(strings.Join(r.errors, ""), text) {
			t.Errorf("the harness reported %q, want %d errors with %q", r.errors, want, text)
		}
	})
	return r
}

// fakeServer writes a program that runs its last argument as a shell script.
func fakeServer(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "quorumkv")
	testkit.Must(t, os.WriteFile(path, []byte("#!/bin/sh\nfor last; do :; done\neval \"$last\"\n"), 0o700))
	return path
}

func TestUnexpectedExitFailsTheTest(t *testing.T) {
	const runs = "echo started; exec sleep 600"
	server := fakeServer(t)
	awaitEnd := func(n *Node) { n.proc.wait(testkit.Timeout) }
	awaitStart := func(n *Node) { n.AwaitLog("started", testkit.Timeout) }
	awaitExit := func(n *Node) { n.AwaitExit(time.Now(), testkit.Timeout) }
	for name, tc := range map[string]struct {
		program, script string
		test            func(*Node)
		want            string
	}{
		"still runs":         {"quorumkv", runs, awaitStart, ""},
		"killed":             {"quorumkv", runs, (*Node).Kill, ""},
		"terminated":         {"quorumkv", runs, func(n *Node) { n.Terminate(); awaitEnd(n) }, ""},
		"awaited":            {"quorumkv", "exit 1", awaitExit, ""},
		"allowed":            {"quorumkv", "exit 1", func(n *Node) { n.MayExit(); awaitEnd(n) }, ""},
		"removed":            {"quorumkv", "echo this member was removed from the cluster", awaitEnd, ""},
		"etcd":               {"etcd", "echo panic: lost; exit 2", awaitEnd, ""},
		"fails":              {"quorumkv", "exit 1", awaitEnd, "without the test's doing"},
		"exits cleanly":      {"quorumkv", "exit 0", awaitEnd, "without the test's doing"},
		"killed by another":  {"quorumkv", "kill -9 $$", awaitEnd, "without the test's doing"},
		"hidden by a start":  {"quorumkv", "exit 1", func(n *Node) { awaitEnd(n); n.args = []string{runs}; n.Start() }, "without the test's doing"},
		"awaited panic":      {"quorumkv", "echo panic: nil; exit 2", awaitExit, "has crashed: panic: nil"},
		"allowed, but fatal": {"quorumkv", "echo fatal error: map; exit 2", func(n *Node) { n.MayExit(); awaitEnd(n) }, "has crashed"},
		"panic in a request": {"quorumkv", "echo '[ERROR] request panicked'; " + runs, awaitStart, "has crashed"},
	} {
		t.Run(name, func(t *testing.T) {
			n := New(expectError(t, tc.want), Config{Nodes: 1, Program: Program{Name: tc.program, Path: server}, Flags: []string{tc.script}}).Nodes[0]
			n.Start()
			tc.test(n)
		})
	}
}

func TestCrashOfCommandFailsTheTest(t *testing.T) {
	server, crashes := fakeServer(t), "echo 'panic: invariant violated: x' >&2; exit 2"
	t.Run("run", func(t *testing.T) { Run(expectError(t, "has crashed"), server, []string{crashes}, testkit.Timeout) })
	t.Run("background", func(t *testing.T) {
		Background(expectError(t, "has crashed"), "env", []string{server, crashes}).AwaitExit(testkit.Timeout)
	})
	t.Run("ordinary error", func(t *testing.T) {
		Run(expectError(t, ""), server, []string{"echo failed >&2; exit 2"}, testkit.Timeout)
	})
	t.Run("another program", func(t *testing.T) { Run(expectError(t, ""), "sh", []string{"-c", crashes}, testkit.Timeout) })
}
