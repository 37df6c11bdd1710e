package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/storage/chain"
)

var (
	// errUnfit means that a chain cannot go on. Unless the error also matches one of the next two, the source has the chain's history.
	errUnfit = errors.New("the chain cannot be continued")
	// errDiverged means that the source lacks history that the chain has.
	errDiverged = errors.New("the source was restored, or lost its data")
	// errUnproven means that the source may or may not have the chain's history.
	errUnproven = errors.New("the source may have another history")
)

func unfit(reason error) error { return fmt.Errorf("%w: %w", errUnfit, reason) }

func diverged(format string, args ...any) error {
	return unfit(fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), errDiverged))
}

func unproven(format string, args ...any) error {
	return unfit(fmt.Errorf("%s, so %w", fmt.Sprintf(format, args...), errUnproven))
}

// recognise proves that a source has the history of a chain, which ends with the revision tail and whose last check is seen. It returns
// the watch of the later revisions, which ends with ctx. cancel must end ctx. limit bounds the wait for a revision that the source has.
func recognise(ctx context.Context, cancel func(), src Source, key archive.HistoryKey, c chain.Chain, tail archive.Fingerprint,
	seen chain.Check, limit time.Duration) (source.Next, error) {
	at, err := src.Newest(ctx)
	if err != nil {
		return nil, err
	}
	if tail.KeyID == "" { // the chain is not encrypted
		key = nil
	}
	reached := max(tail.Revision, seen.Revision)
	switch auth, err := src.AuthVersion(ctx); {
	case err != nil:
		return nil, err
	case at.ClusterID != c.ClusterID:
		return nil, errSourceChanged
	case at.Revision < reached:
		return nil, diverged("the source is at revision %d, but had already reached revision %d", at.Revision, reached)
	case auth.Revision != 0 && auth.Compare(seen.Auth) < 0:
		return nil, diverged("the source has older users than the backup")
	case tail.Revision == 1: // every history begins so
		next, err := startWatch(ctx, cancel, src, 2)
		if errors.Is(err, source.ErrCompacted) {
			err = unfit(err)
		}
		return next, err
	case tail.MAC == "" && tail.State == "":
		return nil, unproven("%s has no fingerprint of its last revision", c.Name)
	case tail.KeyID != key.ID():
		return nil, unproven("%s was written with another history key (--history-key-file)", c.Name)
	case tail.State != "":
		if hash, err := src.HashKV(ctx, tail.Revision); err != nil {
			return nil, unproven("revision %d cannot be compared (%v)", tail.Revision, err)
		} else if key.StateFingerprint(tail.Revision, hash) != tail {
			return nil, unproven("the hash of revision %d differs from the snapshot's", tail.Revision)
		}
		return startWatch(ctx, cancel, src, tail.Revision+1)
	}
	// A compaction can remove all events of the newest revision, so a silent watch has stalled only if there is a later revision.
	mayBeEmpty := at.Revision == tail.Revision
	if mayBeEmpty {
		limit = CallTimeout
	}
	next, err := startWatch(ctx, cancel, src, tail.Revision)
	var there source.Revision
	if err == nil {
		there, err = within(limit, cancel, fmt.Sprint("revision ", tail.Revision), next)
		if mayBeEmpty && errors.Is(err, ErrStalled) {
			return nil, unproven("the source did not return revision %d in time", tail.Revision)
		}
	}
	switch {
	case errors.Is(err, source.ErrCompacted):
		return nil, unproven("revision %d is compacted", tail.Revision)
	case err != nil:
		return nil, err
	case key.Fingerprint(there.Number, there.Events) != tail:
		return nil, diverged("revision %d differs between the source and the backup", tail.Revision)
	}
	return next, nil
}
