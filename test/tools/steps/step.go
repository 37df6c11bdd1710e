package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// result describes one run of a suite.
type result struct {
	suite     string
	err       error
	took, cpu time.Duration
	remark    string
	tested    bool     // go test has run at least one test
	notable   []string // lines that the summary repeats
	unmet     outcome  // suiteSkipped or suitePartial if the machine lacks a prerequisite
}

func (r result) outcome() outcome {
	if r.err != nil {
		return suiteFailed
	}
	return cmp.Or(r.unmet, suitePassed)
}

// signaled reports whether a signal ended the command.
func (r result) signaled() bool {
	exited, ok := errors.AsType[*exec.ExitError](r.err)
	return ok && !exited.Exited()
}

const maxNotable = 20

// notable matches the lines that name a failed test or package, or something that was skipped.
var notable = regexp.MustCompile(`^(--- (FAIL|SKIP): |FAIL\s+\S|panic: |flag provided but not defined|invalid .*value .* for (flag )?-|\S+: skipped)`)

// firstFailedSubtest reports whether line names the first failed subtest of a test. Further subtests would displace other tests.
func (r result) firstFailedSubtest(line string) bool {
	return strings.HasPrefix(line, "    --- FAIL: ") && len(r.notable) > 0 && strings.HasPrefix(r.notable[len(r.notable)-1], "--- FAIL: ")
}

// testMessage matches the first line of a message that a test logged.
var testMessage = regexp.MustCompile(`^ +\w+\.go:\d+: `)

// firstMessage reports whether line is the first message of a failed test. CI systems may keep only the end of a long log.
func (r result) firstMessage(line string) bool {
	return testMessage.MatchString(line) && len(r.notable) > 0 && strings.Contains(r.notable[len(r.notable)-1], "--- FAIL: ")
}

// runSuite runs a suite as far as the machine has its prerequisites.
func runSuite(out io.Writer, s suite, o options, background bool) result {
	res := result{suite: s.name}
	command, err := s.command(o)
	lacking := missing(s.needs)
	switch {
	case err != nil:
		res.err = err
	case len(lacking) > 0:
		res.unmet, res.notable = suiteSkipped, []string{"did not run: " + describeMissing(lacking)}
	case background:
		res = runStep(prefixed{out, "[" + s.name + "] "}, s.name, append([]string{"nice", "-n", "19"}, command...), 10*time.Minute)
		res.remark = ", in the background"
	default:
		res = runStep(out, s.name, command, time.Minute)
	}
	if slices.Contains(o, "RUN") && res.outcome() == suitePassed && !res.tested {
		res.err = errors.New("RUN matches no test of this suite")
		res.notable = append(res.notable, res.err.Error())
	}
	if lacking := missing(s.wants); res.unmet == "" && len(lacking) > 0 {
		res.unmet, res.notable = suitePartial, append(res.notable, "some tests did not run: "+describeMissing(lacking))
	}
	return res
}

// runStep runs a command and copies its output. Whenever the command has been silent for the given time, it prints a progress line.
func runStep(out io.Writer, name string, command []string, silence time.Duration) result {
	res, start := result{suite: name}, time.Now()
	cmd := exec.Command(command[0], command[1:]...)
	output, input := io.Pipe()
	cmd.Stdout, cmd.Stderr = input, input
	cmd.WaitDelay = 10 * time.Second // a leaked process that holds the pipe must not block the other suites
	go func() {
		if res.err = cmd.Run(); res.err != nil {
			fmt.Fprintf(input, "%s: %v\n", name, res.err)
		}
		input.Close()
	}()
	for lines := readLines(output); ; {
		select {
		case <-time.After(silence):
			fmt.Fprintf(out, "... %s is still running (%v)\n", name, time.Since(start).Round(time.Second))
		case line, open := <-lines:
			if !open {
				res.took = time.Since(start)
				if state := cmd.ProcessState; state != nil {
					res.cpu = state.UserTime() + state.SystemTime()
				}
				return res
			}
			if !strings.HasSuffix(line, "[no test files]") {
				fmt.Fprintln(out, line)
			}
			res.tested = res.tested || strings.HasPrefix(line, "ok ") && !strings.HasSuffix(line, "[no tests to run]")
			if (notable.MatchString(line) || res.firstFailedSubtest(line) || res.firstMessage(line)) && len(res.notable) < maxNotable {
				res.notable = append(res.notable, fmt.Sprintf("%.300s", line))
			}
		}
	}
}

// prefixed marks the lines of a background suite. Each call of Write must be one line.
type prefixed struct {
	out    io.Writer
	prefix string
}

func (p prefixed) Write(line []byte) (int, error) {
	_, err := fmt.Fprintf(p.out, "%s%s", p.prefix, line)
	return len(line), err
}

// readLines sends the lines of r, which may have any length, and then closes the channel.
func readLines(r io.Reader) <-chan string {
	lines := make(chan string)
	go func() {
		defer close(lines)
		for buffered := bufio.NewReader(r); ; {
			line, err := buffered.ReadString('\n')
			if line != "" {
				lines <- strings.TrimSuffix(line, "\n")
			}
			if err != nil {
				return
			}
		}
	}()
	return lines
}
