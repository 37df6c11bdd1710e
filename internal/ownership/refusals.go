package ownership

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// ErrShared is matched by the refusals of this package.
var ErrShared = errors.New("the data directory shares files with another one")

const manual = "docs/backup-restore.md#copy-a-data-directory"

func (d Dir) inUse(p part) error {
	return fmt.Errorf("%w: another process is using %s. Nothing was changed. If %s is a copy, do not use it: stop the original member, and "+
		"copy its directory again with `cp -RLp`, which follows links. If it is the original, stop the process that uses the copy. See %s",
		ErrShared, p, d.Path, manual)
}

func (d Dir) isCopy(shared, walDir part, owner record) error {
	separate := absolute(d.Path) + ".separate"
	flags := "--data-dir " + shellword.Quote(separate) + " and no --wal-dir"
	// The layout below member/ accepts a directory wal at the top only as --wal-dir.
	if _, err := os.Stat(filepath.Join(owner.dataDir, datadir.WAL)); err == nil && (Dir{Path: owner.dataDir}).member() != owner.dataDir {
		flags = "--data-dir " + shellword.Quote(separate) + " and --wal-dir " + shellword.Quote(filepath.Join(separate, datadir.WAL))
	}
	copyAgain := fmt.Sprintf("mkdir %s && cp -RLp %s/. %[1]s", shellword.Quote(separate), shellword.Quote(owner.dataDir))
	return fmt.Errorf("%w: %s also belongs to %s, where the member last started, and using it would change that directory's data. "+
		"Nothing was changed. To get a separate copy, stop that member, run `%s`, and use %s. If this directory replaces that one instead, "+
		"run `%s`, and never start that one again. See %s", ErrShared, shared, owner.dataDir, copyAgain, flags, removeRecord(walDir), manual)
}

func foreignWAL(walDir part, owner record) error {
	return fmt.Errorf("%w: %s has the WAL of another member, which last started in %s. Nothing was changed. Link or mount this "+
		"member's own WAL there, or an empty directory if that WAL is lost. If you have replaced the other member's segments with this "+
		"member's, run `%s`", ErrShared, walDir, owner.dataDir, removeRecord(walDir))
}

func removeRecord(walDir part) string {
	return "rm " + shellword.Quote(absolute(filepath.Join(walDir.path, recordFile)))
}

// absolute returns a path for a command that the operator may run in another working directory.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
