package cluster

import (
	"path/filepath"
	"regexp"
	"strings"
)

// This file has the rule that every test with real processes shares: QuorumKV neither crashes nor exits without the test's doing. The rule
// applies whatever the test asserts, so that no retry, restart or tolerated error can hide a crash. It does not apply to etcd.

// runtimeReport matches the line with which the Go runtime begins the report of a crash or a data race.
var runtimeReport = regexp.MustCompile(`^(panic: |fatal error: |SIG[A-Z]+: |WARNING: DATA RACE)`)

// FindCrash returns the first line of a program's output that reports a panic, a fatal error or a broken invariant, or "". That includes a
// panic in a request, which a member survives.
func FindCrash(output string) string {
	for line := range strings.Lines(output) {
		if runtimeReport.MatchString(line) || strings.Contains(line, "invariant violated") || strings.Contains(line, "request panicked") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

// MayExit lets the node's current and later processes exit by themselves, for a test that causes or judges such exits. A crash still fails
// the test. A test that expects one particular exit calls [Node.AwaitExit] instead.
func (n *Node) MayExit() { n.mayExit = true }

// MayPanic lets the node's processes panic with this text, which the test has planted. Any other crash still fails the test.
func (n *Node) MayPanic(text string) { n.plantedCrash = "panic: " + text }

// judgeExit fails the test if the node's process, which has ended, crashed or exited without the test's doing.
func (n *Node) judgeExit() {
	n.t.Helper()
	p := n.proc
	if p == nil || p.judged || p.isEtcd {
		return
	}
	p.judged = true
	crash := p.output.firstCrash()
	if planted := n.plantedCrash != "" && strings.HasPrefix(crash, n.plantedCrash); crash != "" && !planted {
		n.t.Errorf("%s has crashed: %s", n.Name, crash)
		return
	}
	lastLines := strings.Join(p.output.tail(3), "\n")
	removed := p.state.Success() && strings.Contains(lastLines, "was removed from the cluster") // only a test removes members
	if expected := p.endExpected || n.mayExit || removed; !expected {
		n.t.Errorf("%s has exited without the test's doing (%s):\n%s", n.Name, p.state, lastLines)
	}
}

// judgeCommand fails the test if one of QuorumKV's programs has crashed, given the result of [FindCrash]. The program may be an argument of
// a wrapper such as env.
func judgeCommand(t T, command []string, crash string) {
	t.Helper()
	if crash == "" {
		return
	}
	for _, word := range command {
		if name := filepath.Base(word); name == "quorumkv" || name == "quorumctl" {
			t.Errorf("%s has crashed: %s", strings.Join(command, " "), crash)
			return
		}
	}
}
