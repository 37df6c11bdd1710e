package cluster

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend"
	names "github.com/quorumkv/quorumkv/storage/datadir"
)

// defragFiles writes the state file of a stopped member anew.
func defragFiles(run *program.Run, cmd *cobra.Command, dir string) error {
	printer, err := program.OpenPrinter(run, cmd, output.NewReport)
	if err != nil {
		return err
	}
	made, err := defragDir(run, dir)
	if err != nil {
		return err
	}
	return printer.Print(struct {
		Before int64 `json:"sizeBefore"`
		After  int64 `json:"sizeAfter"`
	}{made.Before, made.After}, func(w io.Writer) { output.WriteDefragmented(w, dir, made.Before, made.After) })
}

func defragDir(run *program.Run, dir string) (*backend.Defragmented, error) {
	root, err := datadir.OpenToWrite(dir)
	if err != nil {
		return nil, err
	}
	made, err := copyState(run, root.Env().FS, dir)
	if err = errors.Join(err, root.Close()); err != nil {
		return nil, explainDefrag(dir, err)
	}
	return made, nil
}

func copyState(run *program.Run, root env.FS, dir string) (*backend.Defragmented, error) {
	files, subdir, err := datadir.Member(dir, root)
	if err != nil {
		return nil, err
	}
	bar := run.Progress("bytes copied", 0)
	defer bar.Finish()
	made, err := backend.Defragment(files, names.State, backend.Options{}, func(bytes int) { bar.Add(bytes) })
	if err != nil {
		return nil, err
	}
	if err := datadir.GiveToOwner(filepath.Join(dir, subdir), names.State); err != nil {
		return nil, err
	}
	return made, made.Switch()
}

func explainDefrag(dir string, err error) error {
	f := exit.Errorf(datadir.ExitNotDone, "%w", err)
	switch {
	case errors.Is(err, env.ErrNoSpace):
		return f.Hint("the disk needs space for a second copy of the data, plus 32 MiB; %s is unchanged", dir)
	case errors.Is(err, fs.ErrPermission):
		return f.Hint("%s", datadir.AsServersUser)
	case errors.Is(err, backend.ErrDamaged):
		return f.Hint("nothing was changed; to find the corruption: quorumctl check files %s", shellword.Quote(dir))
	}
	return f.Hint("no data was lost; you can start the member, or run this command again")
}
