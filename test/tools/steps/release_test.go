//go:build unix

package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

const asCommandEnv = "STEPS_TEST_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(asCommandEnv) != "" {
		table, prerequisites["b"] = fakeTable, prerequisite{installed: `[ -z "$NO_B" ]`, packages: "package-b"}
		main()
		return
	}
	os.Exit(m.Run())
}

// fakeTable replaces the table. The suite b runs the script in the environment variable B, and cannot run if NO_B is set.
var fakeTable = []suite{
	{name: "ci", parts: []string{"a", "b"}},
	{name: "release", parts: []string{"a", "b", "c"}},
	{name: "small", parts: []string{"b SOAK=2s SEEDS=1"}},
	{name: "a", script: "echo ran a"},
	{name: "b", needs: "b", script: `echo ran b; echo "soak=$SOAK flags=$*"; (eval "$B") # "$@"`},
	{name: "c", script: "echo ran c"},
}

// fakeTools follows the real Makefile.
const fakeTools = `
GO := true
STEPS = "$$` + asCommandEnv + `"
`

// fakeProject is a git repository whose suites end at once.
type fakeProject struct {
	t   *testing.T
	dir string
}

func newFakeProject(t *testing.T) fakeProject {
	p := fakeProject{t, t.TempDir()}
	for name, text := range map[string]string{
		"Makefile":   read(t, root+"Makefile") + fakeTools,
		".gitignore": read(t, root+".gitignore"),
		"go.mod":     "module github.com/quorumkv/quorumkv\n",
	} {
		testkit.Must(t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o666))
	}
	p.succeeds("git init && git config user.name Test && git config user.email test@example.com && git add . && git commit -m first", "")
	return p
}

func (p fakeProject) command(script string) *exec.Cmd {
	self, err := os.Executable()
	testkit.Must(p.t, err)
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir, cmd.Env = p.dir, []string{"PATH=" + os.Getenv("PATH"), asCommandEnv + "=" + self}
	return cmd
}

func (p fakeProject) succeeds(script, ran string, lines ...string) string {
	p.t.Helper()
	return p.expect(true, script, ran, lines)
}

func (p fakeProject) fails(script, ran string, lines ...string) {
	p.t.Helper()
	p.expect(false, script, ran, lines)
}

// expect checks a script's success, the suites that it ran, and patterns for whole lines, in which a space matches any padding.
func (p fakeProject) expect(success bool, script, ran string, lines []string) string {
	p.t.Helper()
	output, err := p.command(script).CombinedOutput()
	if got := strings.Join(words(`^ran (.)$`, string(output)), " "); got != ran || (err == nil) != success {
		p.t.Fatalf("%s ran %q with error %v, want %q and success=%t:\n%s", script, got, err, ran, success, output)
	}
	for _, line := range lines {
		if !regexp.MustCompile(`(?m)^` + strings.ReplaceAll(line, " ", " +") + ` *$`).Match(output) {
			p.t.Fatalf("%s printed no line %q:\n%s", script, line, output)
		}
	}
	return strings.TrimSpace(string(output))
}

func (p fakeProject) commit() string {
	return p.succeeds("git commit -q --allow-empty -m fix && git rev-parse --short=8 HEAD", "")
}

// interrupt signals the process group of a script while the suite b runs, and returns the output.
func (p fakeProject) interrupt(script string, signal syscall.Signal) string {
	cmd := p.command(script)
	cmd.Env = append(cmd.Env, `B=trap 'echo cleaned up; exit 0' INT TERM; sh -c 'echo waiting; exec tail -f /dev/null'`)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	pipe, err := cmd.StdoutPipe()
	testkit.Must(p.t, err)
	testkit.Must(p.t, cmd.Start())
	var output strings.Builder
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		fmt.Fprintln(&output, lines.Text())
		if lines.Text() == "waiting" {
			testkit.Must(p.t, syscall.Kill(-cmd.Process.Pid, signal))
		}
	}
	if cmd.Wait() == nil {
		p.t.Fatalf("the interrupted command succeeded:\n%s", &output)
	}
	return output.String()
}

func TestSuitesResumeAfterAnInterruption(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL} {
		t.Run(signal.String(), func(t *testing.T) {
			p := newFakeProject(t)
			output := p.interrupt("make suite NAME=release", signal)
			if signal != syscall.SIGKILL && !regexp.MustCompile(`(?s)cleaned up.*NOT PASSED`).MatchString(output) {
				t.Errorf("want the suite's cleanup and then the table:\n%s", output)
			}
			p.fails("make suite NAME=results", "", `a \w{8} passed \d+s`, `b \w{8} unfinished`, `c not run`)
			p.succeeds("make suite NAME=release", "b c", `b \w{8} passed \d+s`, "PASSED: 3 of 3 suites")
			p.succeeds("make suite NAME=release", "")
		})
	}
}

func TestOnlyACleanPassIsAccepted(t *testing.T) {
	for script, row := range map[string]string{
		`exit 1`:                          `b \w{8} FAILED \d+s`,
		`touch new.go`:                    `b \w{8}-dirty passed \d+s not accepted: the files .*`,
		`git commit --allow-empty -m fix`: `b \w{8}-dirty passed \d+s not accepted: the files .*`,
	} {
		newFakeProject(t).fails("B='"+script+"' make suite NAME=release", "a b c", row, `NOT PASSED: .*\bb\b.*`)
	}
}

func TestInterruptedSuiteCleansUp(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		output := newFakeProject(t).interrupt("make suite NAME='b c'", signal)
		if !strings.Contains(output, "cleaned up") || strings.Contains(output, "ran c") || !strings.Contains(output, "NOT PASSED: interrupted") {
			t.Errorf("%v: want the suite's cleanup, and no further suite:\n%s", signal, output)
		}
	}
}

func TestUnknownCommitFailsTheSuite(t *testing.T) {
	newFakeProject(t).fails(`B='use_commit 1234567; echo ran z' make suite NAME=b`, "b", "FAILED b .*")
}

func TestMissingPrerequisiteFailsOnlyTheReleaseGate(t *testing.T) {
	p, hint := newFakeProject(t), " did not run: this machine lacks b; Debian's packages: package-b"
	p.succeeds("NO_B=1 make test-full", "a", "SKIPPED b .*", hint, "PASSED: of 2 suites, 0 failed, 1 were skipped .*")
	p.fails("NO_B=1 make suite NAME=b", "", hint, "NOT PASSED: .*")
	p.fails("NO_B=1 make suite NAME=release", "a c", `b \w{8} SKIPPED \d+s`, hint, "NOT PASSED: 1 of 3 suites: b")
	p.succeeds(`NO_B=1 "$`+asCommandEnv+`" -packages ci`, "", "package-b")
}

func TestOptionsReachTheScript(t *testing.T) {
	p := newFakeProject(t)
	p.succeeds(`make suite NAME=b SOAK=1s SINCE=main HISTORY_MB="it's 2" QUORUMKV_SEED=7`, "b", "soak=1s flags=-history-mb=it's 2 -since=main")
	p.succeeds("make suite NAME=small", "b", "soak=2s flags=-seeds=1")
	p.succeeds("make suite NAME=small SOAK=1s SEEDS=2", "b", "soak=1s flags=-seeds=1 -seeds=2")
	p.fails("make suite NAME='b c' SOAK=1s", "", "the suite c has no option SOAK")
	p.fails("make suite NAME=release SOAK=1s", "", "the suite a has no option SOAK")
	p.fails("make suite NAEM=b", "", "the options NAEM need a suite")
	p.fails(`B='echo "ok  p 1s [no tests to run]"' make suite NAME=b RUN=typo`, "b", " RUN matches no test of this suite")
	p.succeeds(`B='echo "ok  p 1s"; echo "ok  q 1s [no tests to run]"' make suite NAME=b RUN=TestP`, "b")
	p.succeeds("NAME=a make suite", "", "b 0", " needs b") // some systems have NAME in their environment
}

func TestReleaseGateUsesFixedSeeds(t *testing.T) {
	newFakeProject(t).succeeds(`QUORUMKV_SEED_BASE=7 B='echo "base=$QUORUMKV_SEED_BASE"' make suite NAME=release`, "a b c", "base=")
}

func TestUncommittedChanges(t *testing.T) {
	p := newFakeProject(t)
	p.succeeds("make suite NAME=release", "a b c")
	p.fails("echo >>go.mod && make suite NAME=results", "", "NOT PASSED: the checkout has uncommitted changes")
	p.fails("make suite NAME=release SUITES=b", "b", `b \w{8}-dirty passed .*`)
	p.succeeds("git checkout go.mod && make suite NAME=release", "b")
}

func TestTableShowsRetriesAndOptions(t *testing.T) {
	p := newFakeProject(t)
	p.fails("B='echo the cause; false' make suite NAME=release", "a b c")
	p.succeeds("make suite NAME=release SUITES=b SOAK=1s", "b", `b \w{8} passed \d+s failed before at this commit; with SOAK=1s`)
	p.succeeds("grep 'the cause' suite-results/b-*.log", "")
}

func TestBadInputKeepsTheResults(t *testing.T) {
	p := newFakeProject(t)
	discarded := p.commit()
	p.succeeds("git reset --hard HEAD~1 && make suite NAME=release", "a b c")
	for options, message := range map[string]string{
		"SUITES='a typo'":             `.*unknown suite "typo".*`,
		"SUITES='a small'":            `SUITES: small is not one of the release gate's suites: a b c`,
		"SINCE=typo":                  `.*SINCE: "typo" is not a commit.*`,
		"SUITES=a SINCE=typo":         `.*SINCE: "typo" is not a commit.*`,
		"SUITES=a SINCE=" + discarded: `.*SINCE: "` + discarded + `" is not in the history of the current commit`,
	} {
		p.fails("make suite NAME=release "+options, "", message)
		p.succeeds("make suite NAME=results", "", "PASSED: 3 of 3 suites")
	}
}

func TestSuitesAfterALateFix(t *testing.T) {
	p := newFakeProject(t)
	first := p.commit()
	p.succeeds("make suite NAME=release", "a b c")
	fix, since := p.commit(), " SINCE="+first
	p.fails("make suite NAME=results", "", "a "+first+` passed \d+s not accepted: another commit`)
	p.interrupt("make suite NAME=release SUITES='b c'"+since, syscall.SIGKILL)
	p.succeeds("make suite NAME=release"+since, "b c", "a "+first+` passed \d+s another commit`, "c "+fix+` passed \d+s`)
	p.succeeds("make suite NAME=release", "a")
}
