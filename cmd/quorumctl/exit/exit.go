// Package exit has the exit codes of quorumctl, and errors that carry one together with advice for the user.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package exit

import (
	"errors"
	"fmt"
	"io"

	"github.com/quorumkv/quorumkv/internal/cli/display"
)

// Exit codes, as etcdctl's scripts know them.
const (
	Failure       = 1   // the server said no, or no answer came
	BadConnection = 2   // no client could be made: bad limits, or authentication failed
	InvalidInput  = 3   // standard input does not follow the grammar of txn or watch; a check found keys
	BadFeature    = 4   // a flag is known, its value is not
	Interrupted   = 5   // stopped by a signal at a password or in a check; a watch that the server ended
	IO            = 6   // the answer could not be written
	BadArgs       = 128 // wrong arguments
)

// Error is an error with its exit code and with what the user can do about it.
type Error struct {
	Code  int
	Err   error // nil when the command has already reported what went wrong
	Hints []string
}

func (f *Error) Error() string {
	if f.Err == nil {
		return fmt.Sprintf("exit code %d", f.Code)
	}
	return f.Err.Error()
}

func (f *Error) Unwrap() error { return f.Err }

// Errorf returns an error with this exit code.
func Errorf(code int, format string, args ...any) *Error {
	return &Error{Code: code, Err: fmt.Errorf(format, args...)}
}

// Hint adds a line of advice below the error.
func (f *Error) Hint(format string, args ...any) *Error {
	f.Hints = append(f.Hints, fmt.Sprintf(format, args...))
	return f
}

// Because replaces the message and keeps the exit code and the advice.
func (f *Error) Because(format string, args ...any) *Error {
	f.Err = fmt.Errorf(format, args...)
	return f
}

// WithCode replaces the exit code.
func (f *Error) WithCode(code int) *Error {
	f.Code = code
	return f
}

// BadValue says that a flag has a value that is not allowed. The message is what etcdctl prints, too.
func BadValue(message, flag, value, allowed string) error {
	return Errorf(BadFeature, "%s", message).Hint("--%s is %q; allowed: %s", flag, value, allowed)
}

// Report prints err and returns the exit code for it.
func Report(stderr io.Writer, err error) int {
	if err == nil {
		return 0
	}
	var f *Error
	if !errors.As(err, &f) {
		f = &Error{Code: Failure, Err: err}
	}
	if f.Err != nil {
		fmt.Fprintln(stderr, "Error:", display.Lines(f.Err.Error()))
	}
	for _, h := range f.Hints {
		fmt.Fprintln(stderr, "Hint:", display.Lines(h))
	}
	return f.Code
}
