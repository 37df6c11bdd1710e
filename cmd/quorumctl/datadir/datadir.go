// Package datadir is what commands share that work on the data directory of a member while the member does not run: they open
// the directory, have exit codes of their own, and use the same words for what is in it.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/ownership"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// ExitNotDone is the exit code of a command on a data directory that could not do its work.
const ExitNotDone = 2

// AsServersUser is the hint for files that this user may not read.
const AsServersUser = "run the command as the user that runs the server"

// Command gives every error of run the exit code ExitNotDone, except one that is only an exit code.
func Command(run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		var f *exit.Error
		switch {
		case err == nil:
			return nil
		case !errors.As(err, &f):
			return exit.Errorf(ExitNotDone, "%w", err)
		case f.Err != nil:
			return f.WithCode(ExitNotDone)
		}
		return f
	}
}

// Open opens a data directory for reading. No server can start on it until it is closed.
func Open(dir string) (*env.ReadOnly, error) {
	r, err := env.OpenReadOnly(dir)
	if err != nil {
		return nil, explain(dir, err)
	}
	claim, err := ownership.Read(dir)
	if err != nil {
		return nil, explain(dir, errors.Join(err, r.Close()))
	}
	r.Hold(claim)
	return r, nil
}

// OpenToWrite opens the data directory of a member for changes. No server can start on it, nor can others read it, until it is
// closed. What root makes there has to go to its owner: see GiveToOwner.
func OpenToWrite(dir string) (*env.OS, error) {
	r, err := Open(dir)
	if err != nil {
		return nil, err
	}
	files, _, err := Member(dir, r.FS)
	if err != nil {
		r.Close()
		return nil, err
	}
	member, err := backend.Exists(files, datadir.State)
	if err := errors.Join(err, r.Close()); err != nil {
		return nil, explain(dir, err)
	}
	if !member {
		return nil, exit.Errorf(ExitNotDone, "%s is not a member's data directory", dir).
			Hint("specify the directory that the server's --data-dir points to")
	}
	o, err := env.NewOS(dir)
	if err != nil {
		return nil, explain(dir, err)
	}
	claim := new(ownership.Claim)
	o.Hold(claim)
	if err := claim.Acquire(ownership.Dir{Path: dir}); err != nil {
		return nil, explain(dir, errors.Join(err, o.Close()))
	}
	return o, nil
}

// Member returns the member's files in the opened data directory dir, and the subdirectory that has them: "" or datadir.Member. It
// refuses etcd's own directory, and a takeover or restore that has not finished.
func Member(dir string, root env.FS) (files env.FS, subdir string, err error) {
	files, subdir, err = datadir.Files(root)
	if err == nil {
		return files, subdir, nil
	}
	f := exit.Errorf(ExitNotDone, "%s: %w", dir, err)
	if errors.Is(err, fs.ErrPermission) {
		f.Hint("%s", AsServersUser)
	}
	return nil, "", f
}

func explain(dir string, err error) error {
	f := exit.Errorf(ExitNotDone, "%w", err)
	switch {
	case errors.Is(err, env.ErrInUse):
		return f.Hint("a server is using %s; stop it first, or query it with `quorumctl endpoint status`", dir)
	case errors.Is(err, fs.ErrNotExist):
		return f.Hint("specify the directory that the server's --data-dir points to")
	case errors.Is(err, fs.ErrPermission):
		return f.Hint("%s", AsServersUser)
	}
	return f
}

// Argument returns the only argument of a command, a data directory.
func Argument(cmd *cobra.Command, args []string) (string, error) {
	if len(args) != 1 {
		return "", fmt.Errorf("%s takes one argument, the data directory of a member, not %d", cmd.CommandPath(), len(args))
	}
	return args[0], nil
}
