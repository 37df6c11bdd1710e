package archive

import (
	"context"
	"path"

	"golang.org/x/sync/errgroup"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// Delete removes a chain of either layout. What makes the chain restorable goes first, so that the rest of an interrupted deletion is not
// taken for a corrupt backup.
func Delete(ctx context.Context, store objstore.Store, c chain.Chain) error {
	for _, name := range []string{manifestName(c), baseName(c, false)} {
		if err := store.Delete(ctx, name); err != nil {
			return err
		}
	}
	entries, err := store.List(ctx, c.Name)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelRequests)
	for _, e := range entries {
		if !e.IsDir {
			g.Go(func() error { return store.Delete(ctx, path.Join(c.Name, e.Name)) })
		}
	}
	return g.Wait()
}
