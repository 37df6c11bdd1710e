package backup

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/scratch"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// errDeleted means that retention deleted a chain while it was read.
var errDeleted = errors.New("the chain was deleted")

func (r Repository) examineArchived(ctx context.Context, h Head, o ExamineOptions) (State, error) {
	s := State{Chain: h.Chain, Mark: h.Mark, Damage: h.Damage, Journal: new(chain.Journal), Unread: o.Quick, Archived: true, Manifest: h.Manifest}
	if h.Manifest == nil {
		entries, err := r.Store.List(ctx, h.Name)
		for _, e := range entries {
			s.Bytes += e.Size
		}
		return s, err
	}
	if s.Bytes = h.Manifest.Bytes; o.Quick {
		return s, nil
	}
	reader := archive.Reader{Store: r.Store, Chain: h.Chain, Manifest: h.Manifest, Identities: o.Identities, Progress: func(bytes int) {
		if o.Moves(); o.Downloaded != nil {
			o.Downloaded(bytes)
		}
	}}
	var err error
	if s.Untried = o.Identities.Match(h.Manifest.Recipients) != nil; s.Untried {
		err = s.verify(ctx, reader)
	} else {
		err = s.tryRestore(ctx, reader, o)
	}
	if err != nil || s.Damage == nil {
		return s, err
	}
	if h, err = r.Head(ctx, h.Chain); err == nil && !h.wasComplete() {
		err = errDeleted
	}
	return s, err
}

func (s *State) verify(ctx context.Context, reader archive.Reader) error {
	result, err := reader.Verify(ctx)
	if s.Last, s.Damage = result.Last, result.Damage; s.Last != 0 {
		s.Snapshot = s.Manifest.Base.Revision
	}
	return err
}

func (s *State) tryRestore(ctx context.Context, reader archive.Reader, o ExamineOptions) error {
	temp, err := scratch.New(o.TempDir)
	if err != nil {
		return err
	}
	defer temp.Remove()
	base := filepath.Join(temp.Path, chain.BaseName)
	stream, err := reader.Open(ctx, base)
	if errors.Is(err, chain.ErrDamaged) {
		s.Damage = err
		return nil
	} else if err != nil {
		return err
	}
	defer stream.Close()
	tried, err := tryBase(base, o.Moves)
	if s.Damage = err; err != nil {
		return nil
	}
	s.Snapshot, s.Journal = tried.Revision(), stream.Journal
	err = s.follow(ctx, stream.History(s.Snapshot), tried, o.Moves)
	if errors.Is(stream.Err(), chain.ErrDamaged) {
		s.Damage = stream.Err()
	}
	return err
}
