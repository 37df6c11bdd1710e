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

// result is the outcome of one target.
type result struct {
	target    string
	err       error
	took, cpu time.Duration
	notable   []string // lines that the summary repeats
	skipped   bool     // a script or recipe said that it skipped its tests
}

// signaled reports whether a signal ended the command.
func (r result) signaled() bool {
	exited, ok := errors.AsType[*exec.ExitError](r.err)
	return ok && !exited.Exited()
}

var skipMessage = regexp.MustCompile(`^\S+: skipped`)

const maxNotable = 20

// notable matches the lines that name a failed test or package, or something that was skipped.
var notable = regexp.MustCompile(`^(--- (FAIL|SKIP): |FAIL\s+\S|panic: )|` + skipMessage.String())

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

// runStep runs a command and copies its output. Whenever the command has been silent for the given time, it prints a progress line.
func runStep(out io.Writer, target string, command []string, silence time.Duration) result {
	res, start := result{target: target}, time.Now()
	cmd := exec.Command(command[0], command[1:]...)
	output, input := io.Pipe()
	cmd.Stdout, cmd.Stderr = input, input
	cmd.WaitDelay = 10 * time.Second // a leaked process that holds the pipe must not block the other steps
	go func() {
		if res.err = cmd.Run(); res.err != nil {
			fmt.Fprintf(input, "make %s: %v\n", target, res.err)
		}
		input.Close()
	}()
	for lines := readLines(output); ; {
		select {
		case <-time.After(silence):
			fmt.Fprintf(out, "... make %s is still running (%v)\n", target, time.Since(start).Round(time.Second))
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
			res.skipped = res.skipped || skipMessage.MatchString(line)
			if (notable.MatchString(line) || res.firstFailedSubtest(line) || res.firstMessage(line)) && len(res.notable) < maxNotable {
				res.notable = append(res.notable, fmt.Sprintf("%.300s", line))
			}
		}
	}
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
