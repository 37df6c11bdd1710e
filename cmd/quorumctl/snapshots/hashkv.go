package snapshots

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/convert"
	names "github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

const hashKVHelp = `Show the hash of the key history in a snapshot file, or in the file member/snap/db of a stopped etcd. It equals the
result of "endpoint hashkv" on a member with the same data and compaction revision.

The columns of the simple format are: hash, hashed revision, and compaction revision. The file is not changed. The
command needs space for a copy of the data in the temporary directory (TMPDIR).`

func newHashKV(run *program.Run) *cobra.Command {
	var revision int64
	cmd := &cobra.Command{
		Use:     "hashkv <file> [options]",
		Short:   "Show the hash of the key history in a snapshot file",
		Long:    hashKVHelp,
		Example: "  etcdutl hashkv backup.db",
		RunE: func(cmd *cobra.Command, args []string) error {
			name, err := argument(cmd, args)
			if err != nil {
				return err
			}
			if revision < 0 {
				return exit.Errorf(exit.BadArgs, "--rev %d is negative", revision).Hint("omit the flag to hash all revisions")
			}
			printer, err := program.OpenPrinter(run, cmd, output.NewFileHashes)
			if err != nil {
				return err
			}
			hash, err := hashFile(run, name, revision)
			if err != nil {
				return err
			}
			return printer.FileHash(output.FileHash{Hash: hash.Hash, HashRevision: hash.HashRevision, CompactRevision: hash.CompactRevision})
		},
	}
	cmd.Flags().Int64Var(&revision, "rev", 0, "highest revision to hash (default: the newest)")
	return cmd
}

// hashFile converts a file in a temporary directory, so that the hash comes from the same code as a server's.
func hashFile(run *program.Run, name string, revision int64) (hash mvcc.HashKV, err error) {
	if runtime.GOOS == "windows" {
		return hash, errOnWindows()
	}
	late := run.WarnWhenLate("still waiting for disk I/O on %s or %s", name, os.TempDir())
	defer late.Stop()
	copies := fetcher{run: run}
	defer copies.close(&err)
	const needsSpace = "set TMPDIR to a directory with space for a copy of the data"
	dir, noDir := copies.tempDir()
	source, err := openIntact(copies.context(), run, late, localFile(name))
	if err != nil {
		return hash, err
	}
	defer source.Close()
	if noDir != nil {
		return hash, exit.Errorf(exit.Failure, "%w", noDir).Hint(needsSpace)
	}
	temporary, err := env.NewOS(filepath.Join(dir, "state"))
	if err != nil {
		return hash, err
	}
	defer temporary.Close()
	e := temporary.Env()
	staged, err := source.Stage(e.FS, convert.Options{
		Backend: backend.Options{NoSync: true}, Revisions: convert.Revisions{Exact: true}, WithoutAuth: true,
		Rand: e.Rand, Together: e.Together, Copied: func(int) { late.Moves() }, Interrupted: copies.context().Err,
	})
	if errors.Is(err, env.ErrNoSpace) {
		return hash, exit.Errorf(exit.Failure, "no space left in %s", os.TempDir()).Hint(needsSpace)
	}
	if err != nil {
		return hash, explain(localFile(name), err)
	}
	if staged.Snapshot.EmptyRows > 0 {
		run.Warnf("%s", emptyRowsNote)
	}
	late.Stop() // hashing reports no progress
	hash, err = hashState(e.FS, revision)
	if errors.Is(err, mvcc.ErrCompacted) || errors.Is(err, mvcc.ErrFutureRevision) {
		return hash, exit.Errorf(exit.Failure, "%w", err).
			Hint("%s has the revisions %d to %d", name, max(1, staged.CompactRevision), staged.Revision)
	}
	return hash, cmp.Or(err, copies.context().Err())
}

func hashState(files env.FS, revision int64) (mvcc.HashKV, error) {
	db, err := backend.OpenReadOnly(files, names.State)
	if err != nil {
		return mvcc.HashKV{}, err
	}
	defer db.Close()
	store, err := mvcc.Open(db, mvcc.Recent{Rows: -1})
	if err != nil {
		return mvcc.HashKV{}, err
	}
	return store.View().HashKV(revision)
}
