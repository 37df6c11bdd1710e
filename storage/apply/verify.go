package apply

import (
	"fmt"
	"strings"

	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Verify checks a state file that may be in use: the page tree, every record's checksum, the number of rows, and that the file has
// not fallen back behind durable, an applied index that it is known to have committed. It uses nothing of a machine's memory, so a bug
// in the index or in a reader cannot mislead it. The error matches backend.ErrDamaged if the file is corrupt.
func Verify(db *backend.DB, durable uint64) error {
	if err := db.CheckTree(); err != nil || db.Lost() {
		return err
	}
	s, err := Inspect(db)
	if err != nil {
		return err
	}
	if s.Index < durable {
		return fmt.Errorf("the file is at index %d, although index %d was committed: %w", s.Index, durable, backend.ErrDamaged)
	}
	return mvcc.Verify(db)
}

// Recheckable reports whether a full check of the state file can overturn a quarantine with this reason; see backend.Options.Recheck.
// It cannot for a state that has diverged from the majority, because that file has correct checksums.
func Recheckable(reason string) bool { return !strings.Contains(reason, divergedText) }
