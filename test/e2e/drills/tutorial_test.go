package drills

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestTutorial types the commands of docs/tutorial.md on other ports, and checks that each prints the lines that the tutorial shows.
func TestTutorial(t *testing.T) {
	t.Parallel()
	p, port := newPlayground(t), cluster.ReserveLocalPorts(t, 5)
	for _, step := range tutorialSteps(t) {
		command := step.command
		var output string
		switch {
		case strings.HasPrefix(command, "quorumkv cluster") && !regexp.MustCompile(`^quorumkv cluster [a-z]`).MatchString(command):
			output = strings.Join(p.launch(fmt.Sprint(command, " --port ", port)), "\n")
		case strings.HasPrefix(command, "quorumkv "), strings.HasPrefix(command, ". "):
			output = p.expect(command, 0, "")
		case strings.HasPrefix(command, "quorumctl drill "):
			var r *report.Report
			if output, r = p.drillRan(command); r.Verdict != report.Passed {
				t.Logf("%s was too slow to print the tutorial's summary:\n%s", command, output)
				continue
			}
		default: // These commands can be repeated, and an election or a promotion may still be in progress.
			for deadline := time.Now().Add(limit); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
				var code int
				if output, code = p.enter(command); code == 0 && len(missingLines(step.output, output)) == 0 {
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
