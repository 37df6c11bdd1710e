package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
)

// ErrEncrypted ends a run without recipients whose destination has an encrypted chain.
var ErrEncrypted = errors.New("is encrypted")

// checkEncryption looks at the chains of all clusters, because a restore changes the cluster ID. It goes by the names of the objects, so
// an unfinished or corrupt chain counts too.
func (r *run) checkEncryption(ctx context.Context) error {
	if len(r.Recipients.Names) > 0 {
		return nil
	}
	chains, err := r.To.List(ctx)
	for _, c := range chains {
		if _, archived := archive.ParseChain(c.Name); !archived {
			continue
		}
		entries, err := r.To.Store.List(ctx, c.Name)
		if err != nil {
			return err
		}
		if archive.HasEncrypted(entries) {
			return Hopeless{fmt.Errorf("%s %w", r.To.Path(c.Name), ErrEncrypted)}
		}
	}
	return err
}
