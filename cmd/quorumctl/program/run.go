// Package program is what every command gets from quorumctl itself: its streams and environment, the flags that all commands
// take, signals, and the way in which wrong usage is explained. It knows nothing of clusters.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package program

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/redact"
)

// Run is one run of the program: its streams, its environment, its signals, and the flags that every command takes.
type Run struct {
	Stdin   io.Reader
	Stdout  *bufio.Writer // flushed at the end of the run and wherever a person is waiting
	Output  io.Writer     // what Stdout writes to; programs that a command runs write to it directly
	Stderr  io.Writer     // removes secrets from messages
	Console io.Writer     // what Stderr writes to; for progress displays and for programs that a command runs
	Environ []string      // NAME=value
	Version string
	Name    string   // under which the program was started: see NameOf
	Words   []string // the command line, without the name of the program
	Flags   Flags
	EndedBy os.Signal                                      // the signal that ended the run, if the process is to end by it as well
	Notify  func(c chan<- os.Signal, signals ...os.Signal) // signal.Notify
}

// New returns a run with the defaults of the operating system, which tests replace.
func New(stdin io.Reader, stdout, stderr io.Writer, environ []string, version string) *Run {
	return &Run{
		Stdin:   stdin,
		Stdout:  bufio.NewWriterSize(stdout, 64<<10),
		Output:  stdout,
		Stderr:  redact.Writer{To: stderr},
		Console: stderr,
		Environ: environ,
		Version: version,
		Notify:  signal.Notify,
	}
}

// Warnf prints a warning to standard error.
func (run *Run) Warnf(format string, args ...any) {
	fmt.Fprintln(run.Stderr, "Warning:", display.Lines(fmt.Sprintf(format, args...)))
}

// Subprocess prepares another program to be run for the user: it writes to standard output and error of this one, and gets
// environ beside the variables of this one. It reads no standard input, which a command may be reading itself.
func (run *Run) Subprocess(words []string, environ ...string) *exec.Cmd {
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = slices.Concat(run.Environ, environ)
	cmd.Stdout, cmd.Stderr = run.Output, run.Console
	return cmd
}
