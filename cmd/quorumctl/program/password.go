package program

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"golang.org/x/term"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/script"
)

// AskPassword reads a line without echo from a terminal, and any line otherwise. The prompt goes to standard error, so
// that it never ends up in a file together with the answer.
func (run *Run) AskPassword(prompt string) (string, error) {
	fmt.Fprint(run.Stderr, prompt+": ")
	defer fmt.Fprintln(run.Stderr)
	if terminal, ok := run.terminal(); ok {
		return readHidden(terminal)
	}
	return run.readPassword()
}

// TakePassword is AskPassword for passwords that are meant to come from a file or a pipe: only a person is asked.
func (run *Run) TakePassword(prompt string) (string, error) {
	if _, ok := run.terminal(); ok {
		return run.AskPassword(prompt)
	}
	return run.readPassword()
}

func (run *Run) terminal() (descriptor int, ok bool) {
	f, ok := run.Stdin.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return 0, false
	}
	return int(f.Fd()), true
}

// readPassword reads a line. Its errors have nothing of what was read.
func (run *Run) readPassword() (string, error) {
	// One byte at a time: what follows the line belongs to the command, as the value of a put does.
	var line []byte
	for one := make([]byte, 1); ; {
		_, err := io.ReadFull(run.Stdin, one)
		if errors.Is(err, io.EOF) || err == nil && one[0] == '\n' {
			if bytes.IndexByte(line, 0) >= 0 {
				return "", errors.New("the input contains NUL bytes and may be UTF-16; save it as UTF-8")
			}
			return strings.TrimSpace(strings.TrimPrefix(string(line), script.MarkUTF8)), nil
		}
		if err != nil {
			return "", err
		}
		line = append(line, one[0])
	}
}

// readHidden reads a line from a terminal without echo. An interrupt restores the echo before the process ends.
func readHidden(terminal int) (string, error) {
	before, err := term.GetState(terminal)
	if err != nil {
		return "", err
	}
	interrupted := make(chan os.Signal, 1) // sent by the runtime; one is enough, for the first ends the process
	signal.Notify(interrupted, os.Interrupt, syscall.SIGTERM)
	done := make(chan struct{})
	watched := make(chan struct{})
	go func() { // ends with this function
		defer close(watched)
		select {
		case <-interrupted:
			term.Restore(terminal, before)
			os.Exit(exit.Interrupted)
		case <-done:
		}
	}()
	password, err := term.ReadPassword(terminal)
	signal.Stop(interrupted)
	close(done)
	<-watched
	return strings.TrimSpace(string(password)), err
}
