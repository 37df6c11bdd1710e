package convert

import (
	"errors"
	"slices"
	"strings"
	"syscall"

	"github.com/quorumkv/quorumkv/storage/backend"
)

var (
	// ErrNoSnapshot says that a file is something else.
	ErrNoSnapshot = errors.New("the file is not a snapshot")
	// ErrCutOff says that the end of a file is missing.
	ErrCutOff = errors.New("the file is truncated")
	// ErrNoSum says that a file has no SHA-256, and may be a copy of a server's own file.
	ErrNoSum = errors.New("the file has no SHA-256 checksum")
	// ErrWrongSum says that a file was changed since its SHA-256 was made.
	ErrWrongSum = errors.New("the file is corrupt: its SHA-256 checksum does not match")
	// ErrNewFormat says that a later version has written the file.
	ErrNewFormat = errors.New("the file has a newer format")
)

// damage is an error about what is in a file, in words that fit one.
type damage struct{ error }

func (d damage) Unwrap() error { return d.error }

func (d damage) Error() string {
	state := backend.ErrDamaged.Error() // which is about a member
	text := d.error.Error()
	for _, part := range []string{"open key space: ", "panic: ", state + ": ", ": " + state} {
		text = strings.ReplaceAll(text, part, "")
	}
	return "the file is corrupt: " + text
}

// isDamage tells what is wrong in a file from a disk that cannot be read or written.
func isDamage(err error) bool {
	return errors.Is(err, backend.ErrDamaged) && !errors.Is(err, syscall.EIO)
}

// ofFile returns an error as that of a snapshot file.
func ofFile(err error) error {
	if isDamage(err) {
		return damage{err}
	}
	return err
}

// IsContent tells errors about what is in a file from those of the system that reads it.
func IsContent(err error) bool {
	return isDamage(err) || slices.ContainsFunc([]error{ErrNoSnapshot, ErrCutOff, ErrNoSum, ErrWrongSum, ErrNewFormat, ErrTooHigh},
		func(about error) bool { return errors.Is(err, about) })
}
