package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// Repository is a bucket or a directory with chains. A bucket has archived chains (package archive). A directory may have both
// archived and plain chains (package chain), because encryption can be switched on.
type Repository struct {
	Store objstore.Store
	Dir   string // "" for a bucket
}

// Directory returns the repository in a local directory.
func Directory(path string) Repository { return Repository{objstore.NewDir(path), path} }

// Path returns the URL or file name of a chain, or of the repository for "".
func (r Repository) Path(name string) string { return r.Store.Path(name) }

// Head is what is known about a chain without reading its data.
type Head struct {
	chain.Head
	Archived bool
	Manifest *archive.Manifest // of an archived chain that has a mark
	Origin   string            // see [archive.OriginName]
	Damage   error             // why the mark cannot be read
}

// InFuture reports whether a chain is dated after now, which means that the clock of its writer was ahead.
func (h Head) InFuture(now time.Time) bool {
	limit := now.Add(time.Minute)
	return h.Began.After(limit) || h.hasMark() && h.Mark.Time.After(limit)
}

// BeganAfter reports whether the chain may have begun after t. Its name has only whole seconds.
func (h Head) BeganAfter(t time.Time) bool { return t.Before(h.Began.Add(time.Second)) }

// updated returns when a chain with a mark was last known to have a writer.
func (h Head) updated() time.Time {
	if h.Manifest != nil {
		return h.Manifest.Updated
	}
	return h.Mark.Time
}

func (h Head) hasMark() bool { return h.Mark != nil }

// wasComplete also holds for a chain whose mark is corrupt.
func (h Head) wasComplete() bool { return h.Mark != nil || h.Damage != nil }

// Encrypted reports whether a restore needs a secret key.
func (h Head) Encrypted() bool { return h.Manifest != nil && h.Manifest.Encrypted() }

// List returns the chains, oldest first. Their names begin with the time, so that is the order of the listing.
func (r Repository) List(ctx context.Context) (all []chain.Chain, err error) {
	entries, err := r.Store.List(ctx, "")
	for _, e := range entries {
		c, ok := archive.ParseChain(e.Name)
		if !ok && r.Dir != "" {
			c, ok = chain.Parse(e.Name)
		}
		if ok && e.IsDir {
			all = append(all, c)
		}
	}
	return all, err
}

// Head reads the head of a chain.
func (r Repository) Head(ctx context.Context, c chain.Chain) (Head, error) {
	if _, archived := archive.ParseChain(c.Name); !archived {
		return plainHead(os.DirFS(r.Dir), c)
	}
	h := Head{Head: chain.Head{Chain: c}, Archived: true}
	m, err := archive.ReadManifest(ctx, r.Store, c)
	if errors.Is(err, chain.ErrDamaged) || errors.Is(err, chain.ErrNewer) || errors.Is(err, objstore.ErrArchived) {
		h.Damage, err = err, nil
	}
	if m != nil {
		h.Manifest, h.Mark, h.Lineage, h.HasLineage, h.Origin = m, new(m.Mark()), m.Lineage, true, m.Origin
	}
	return h, err
}

func plainHead(fsys fs.FS, c chain.Chain) (h Head, err error) {
	if h.Head, err = c.Head(fsys); err != nil && h.Mark == nil {
		h.Damage, err = err, nil
	}
	origin, originErr := fs.ReadFile(fsys, path.Join(c.Name, archive.OriginName))
	h.Origin = string(origin)
	if originErr != nil && !errors.Is(originErr, fs.ErrNotExist) {
		h.Origin = "unreadable-" + c.Name // two unknown origins must not prove a common history
	}
	return h, err
}

// Heads returns the heads of all chains, oldest first.
func (r Repository) Heads(ctx context.Context) ([]Head, error) {
	chains, err := r.List(ctx)
	if err != nil {
		return nil, err
	}
	heads := make([]Head, len(chains))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(8)
	for i, c := range chains {
		g.Go(func() (err error) {
			heads[i], err = r.Head(ctx, c)
			return err
		})
	}
	return heads, g.Wait()
}

// Lineages is [chain.GroupLineages].
func Lineages(heads []Head) [][]chain.Chain {
	var inner []chain.Head
	for _, h := range heads {
		inner = append(inner, h.Head)
	}
	return chain.GroupLineages(inner)
}

// newest returns the newest chain of a cluster that accept accepts.
func (r Repository) newest(ctx context.Context, cluster uint64, accept func(Head) bool) (h Head, ok bool, err error) {
	chains, err := r.List(ctx)
	if err != nil {
		return h, false, err
	}
	for _, c := range slices.Backward(chains) {
		if c.ClusterID != cluster {
			continue
		}
		if h, err = r.Head(ctx, c); err != nil || accept(h) {
			return h, err == nil, err
		}
	}
	return Head{}, false, nil
}
