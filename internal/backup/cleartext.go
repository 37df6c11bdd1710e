package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/series"
)

// ErrEncrypted ends a backup without recipients whose destination has an encrypted backup.
var ErrEncrypted = errors.New("is encrypted")

// CheckClearText returns [ErrEncrypted] if a directory or prefix has an encrypted chain or an encrypted dated snapshot. It looks at the
// chains of all clusters, because a restore changes the cluster ID. It goes by the names of the objects, so an unfinished or corrupt
// chain counts too.
func CheckClearText(ctx context.Context, store objstore.Store) error {
	entries, err := store.List(ctx, "")
	for _, e := range entries {
		if _, archived := archive.ParseChain(e.Name); !archived || !e.IsDir {
			continue
		}
		objects, err := store.List(ctx, e.Name)
		if err != nil {
			return err
		}
		if archive.HasEncrypted(objects) {
			return fmt.Errorf("%s %w", store.Path(e.Name), ErrEncrypted)
		}
	}
	if err != nil {
		return err
	}
	snapshots, err := series.List(ctx, store)
	if i := slices.IndexFunc(snapshots, func(s series.Snapshot) bool { return s.Encrypted }); i >= 0 {
		return fmt.Errorf("%s %w", store.Path(snapshots[i].Name()), ErrEncrypted)
	}
	return err
}

func (r *run) checkEncryption(ctx context.Context) error {
	if len(r.Recipients.Names) > 0 {
		return nil
	}
	err := CheckClearText(ctx, r.To.Store)
	if errors.Is(err, ErrEncrypted) {
		return Hopeless{err}
	}
	return err
}
