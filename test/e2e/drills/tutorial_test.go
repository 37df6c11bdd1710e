package drills

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestTutorial types the commands of docs/tutorial.md on other ports, and checks that each prints the lines that the tutorial shows.
func TestTutorial(t *testing.T) {
	dir, port := t.TempDir(), cluster.ReserveLocalPorts(t, 5)
	var replacements []string
	for i := range 3 {
		replacements = append(replacements, fmt.Sprint(":", 2379+10_000*i), fmt.Sprint(":", port+10_000*i))
	}
	ports := strings.NewReplacer(replacements...)
	path := filepath.Dir(cluster.QuorumKV(t).Path) + ":" + filepath.Dir(cluster.Quorumctl(t))
	setup := fmt.Sprintf("cd '%s'; PATH='%s':$PATH\n", dir, path)
	run := func(command string) cluster.Result {
		return cluster.Run(t, "sh", []string{"-ec", setup + command}, limit)
	}

	var firstTerminal *cluster.Command
	for _, step := range tutorialSteps(t) {
		command := ports.Replace(step.command)
		var output string
		switch {
		case strings.HasPrefix(command, "export "):
			setup += command + "\n"
		case strings.HasPrefix(command, "quorumkv cluster"):
			if firstTerminal != nil {
				firstTerminal.End(unix.SIGINT)
			}
			started := cluster.Background(t, "sh", []string{"-ec", fmt.Sprintf("%sexec %s --port %d", setup, command, port)})
			t.Cleanup(func() { started.End(unix.SIGINT) })
			started.AwaitLine("Ctrl-C stops all members", limit)
			firstTerminal, output = started, strings.Join(started.Lines(), "\n")
		case strings.HasPrefix(command, "kill -9 "):
			leader := submatch(t, `(?m)^(n\d) +leader `, run("quorumctl status").Stdout)
			pid, err := strconv.Atoi(submatch(t, `(?m)^`+leader+` +(\d+) `, strings.Join(firstTerminal.Lines(), "\n")))
			testkit.Must(t, err)
			testkit.Must(t, unix.Kill(pid, unix.SIGKILL))
		case strings.HasPrefix(command, "quorumctl drill "):
			result := run(command)
			output = result.Stdout + result.Stderr
			data, err := os.ReadFile(filepath.Join(dir, submatch(t, `(?m)^data +(\S+)$`, output)))
			testkit.Must(t, err)
			var r report.Report
			testkit.Must(t, json.Unmarshal(data, &r))
			if r.Verdict != report.Passed && Acceptable(&r) {
				t.Logf("%s was too slow to print the tutorial's summary:\n%s", command, output)
				continue
			}
		default: // These commands can be repeated, and an election or a promotion may still be in progress.
			for deadline := time.Now().Add(limit); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
				result := run(command)
				if output = result.Stdout + result.Stderr; result.Code == 0 && len(missingLines(step.output, output)) == 0 {
					break
				}
			}
		}
		if missing := missingLines(step.output, output); len(missing) > 0 {
			t.Fatalf("%s did not print\n%s\nIts output:\n%s", command, strings.Join(missing, "\n"), output)
		}
	}
}

// tutorialStep is a command of a console block, with the output that follows it.
type tutorialStep struct{ command, output string }

func tutorialSteps(t *testing.T) (steps []tutorialStep) {
	page, err := os.ReadFile("../../../docs/tutorial.md")
	testkit.Must(t, err)
	for _, block := range regexp.MustCompile("(?s)```console(\n.*?)```").FindAllStringSubmatch(string(page), -1) {
		for _, text := range strings.Split(block[1], "\n$ ")[1:] {
			command, output, _ := strings.Cut(text, "\n")
			steps = append(steps, tutorialStep{command, output})
		}
	}
	if len(steps) == 0 {
		t.Fatal("the tutorial has no commands")
	}
	return steps
}

// varying matches what differs between runs: a word with a digit, together with its unit, and a member's role.
var varying = regexp.MustCompile(`\S*\d\S*( (ms|s|kB|MB|GB)\b)?|\b(leader|follower|learner|unknown|true|false)\b`)

// missingLines returns the lines of shown that have no counterpart in output. A line that ends in "..." is a prefix. The numbers in a
// verdict must be equal.
func missingLines(shown, output string) (missing []string) {
	mask := func(line string) string {
		if !strings.HasPrefix(line, "The cluster is") && !strings.HasPrefix(line, "PASSED") {
			line = varying.ReplaceAllString(line, "#")
		}
		return strings.Join(strings.Fields(line), " ")
	}
	printed := strings.Split(output, "\n")
	for line := range strings.SplitSeq(shown, "\n") {
		text, isPrefix := strings.CutSuffix(line, "...")
		want := mask(text)
		if want == "" {
			continue
		}
		i := slices.IndexFunc(printed, func(got string) bool { return mask(got) == want || isPrefix && strings.HasPrefix(mask(got), want) })
		if i < 0 {
			missing = append(missing, line)
			continue
		}
		printed = slices.Delete(printed, i, i+1)
	}
	return missing
}

func submatch(t *testing.T, pattern, text string) string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		t.Fatalf("nothing matches %s in:\n%s", pattern, text)
	}
	return match[1]
}
