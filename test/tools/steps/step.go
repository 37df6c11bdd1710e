package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

// result describes one run of a suite.
type result struct {
	suite     string
	outcome   outcome
	took, cpu time.Duration
	tested    bool     // go test has run at least one test
	notable   []string // lines that the summary repeats, because CI systems may keep only the end of a long log
}

func (r result) String() string {
	line := fmt.Sprintf("%-7s  %-18s %7v  (CPU %v)", r.outcome, r.suite, r.took.Round(time.Second), r.cpu.Round(time.Second))
	return strings.Join(append([]string{line}, r.notable...), "\n           ") + "\n"
}

var (
	failureOrSkip = regexp.MustCompile(`^(--- (FAIL|SKIP): |FAIL\s+\S|panic: |flag provided but not defined|invalid .*value .* for |\S+: skipped)`)
	testMessage   = regexp.MustCompile(`^ +\w+\.go:\d+: `)
)

// note keeps what has failed or was skipped, with the first failed subtest and the first message. More would displace other tests.
func (r *result) note(line string) {
	previous := strings.Join(r.notable[max(0, len(r.notable)-1):], "")
	firstSubtest := strings.HasPrefix(line, "    --- FAIL: ") && strings.HasPrefix(previous, "--- FAIL: ")
	firstMessage := testMessage.MatchString(line) && strings.Contains(previous, "--- FAIL: ")
	if (failureOrSkip.MatchString(line) || firstSubtest || firstMessage) && len(r.notable) < 20 {
		r.notable = append(r.notable, fmt.Sprintf("%.300s", line))
	}
	r.tested = r.tested || strings.HasPrefix(line, "ok ") && !strings.HasSuffix(line, "[no tests to run]")
}

// run runs the suite as far as the machine has its prerequisites. In the background, it has the lowest priority and marks its output.
func (s suite) run(out io.Writer, background bool) result {
	if lacking := missing(s.needs); lacking != "" {
		return result{suite: s.String(), outcome: suiteSkipped, notable: []string{"did not run: " + lacking}}
	}
	r, prefix := result{suite: s.String(), outcome: suitePassed}, ""
	command, _ := s.command() // expand has checked the options
	if background {
		prefix, command = "["+s.name+"] ", append([]string{"nice", "-n", "19"}, command...)
	}
	fmt.Fprintf(out, "\n%s=== %s: %s\n", prefix, s, s.what)
	err := r.execute(out, prefix, exec.Command(command[0], command[1:]...))
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && !exit.Exited() {
		r.outcome = suiteUnfinished // a signal has ended it
	} else if err != nil {
		r.outcome, r.notable = suiteFailed, append(r.notable, err.Error())
	} else if s.options.has("RUN") && !r.tested {
		r.outcome, r.notable = suiteFailed, append(r.notable, "RUN matches no test of this suite")
	} else if lacking := missing(s.wants); lacking != "" {
		r.outcome, r.notable = suitePartial, append(r.notable, "some tests did not run: "+lacking)
	}
	return r
}

// execute runs a command and copies its output. Every two minutes it prints a progress line.
func (r *result) execute(out io.Writer, prefix string, cmd *exec.Cmd) error {
	start, ended := time.Now(), make(chan error, 1)
	output, input := io.Pipe()
	cmd.Stdout, cmd.Stderr = input, input
	cmd.WaitDelay = 10 * time.Second // a leaked process that holds the pipe must not block the other suites
	go func() { ended <- cmd.Run(); input.Close() }()
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		for lines, err := bufio.NewReader(output), error(nil); err == nil; {
			var line string // of any length
			if line, err = lines.ReadString('\n'); line != "" && !strings.HasSuffix(line, "[no test files]\n") {
				line = strings.TrimSuffix(line, "\n")
				fmt.Fprintln(out, prefix+line)
				r.note(line)
			}
		}
	}()
	for {
		select {
		case <-time.After(2 * time.Minute):
			fmt.Fprintf(out, "... %s is still running (%v)\n", r.suite, time.Since(start).Round(time.Second))
		case <-copied:
			if r.took = time.Since(start); cmd.ProcessState != nil {
				r.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			}
			return <-ended
		}
	}
}
