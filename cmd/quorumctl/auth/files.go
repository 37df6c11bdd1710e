package auth

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/env"
	names "github.com/quorumkv/quorumkv/storage/datadir"
)

// disableInFiles leaves a mark in the data directory of a stopped member, which switches authentication off when it starts.
func disableInFiles(run *program.Run, dir string) error {
	root, err := datadir.OpenToWrite(dir)
	if err != nil {
		return err
	}
	files, subdir, err := datadir.Member(dir, root.Env().FS)
	if err == nil {
		err = leaveMark(files)
	}
	if err == nil {
		err = datadir.GiveToOwner(filepath.Join(dir, subdir), names.AuthOff)
	}
	if err = errors.Join(err, root.Close()); err != nil {
		return exit.Errorf(datadir.ExitNotDone, "%w", err)
	}
	fmt.Fprintf(run.Stdout, "Start the member that uses %s. It disables authentication for the whole cluster. Then set the root "+
		"password and enable authentication again:\n  quorumctl user passwd root\n  quorumctl auth enable\n", dir)
	return nil
}

func leaveMark(files env.FS) error {
	f, err := files.Create(names.AuthOff, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	return files.SyncDir(".")
}
