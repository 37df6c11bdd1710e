package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// State is what a chain can be restored to.
type State struct {
	chain.Chain
	Bytes    int64          // of all its files
	Snapshot int64          // revision of the snapshot; 0 if no snapshot can be read
	Last     int64          // the newest revision that can be restored
	LastTime time.Time      // when it came; zero if it is the snapshot's
	Mark     *chain.Mark    // up to where the chain was complete, if that is known
	Damage   error          // why there is no snapshot, or why what Mark promises is not there
	Journal  *chain.Journal // never nil; empty for an archived chain that was not extracted
	Unread   bool           // only Bytes, Mark and Journal are known

	Archived bool
	Manifest *archive.Manifest // of an archived chain that has a mark
	Untried  bool              // the objects are intact, but no restore was tried, because the secret key is missing
}

// Gaps returns the gaps within the chain.
func (s State) Gaps() (gaps []chain.Gap) {
	if s.Manifest == nil || !s.Journal.IsEmpty() {
		return s.Journal.Gaps()
	}
	for _, g := range s.Manifest.Gaps {
		gaps = append(gaps, chain.Gap{From: g.From, To: g.To, First: g.First, Last: g.Last})
	}
	return gaps
}

// LockedOut reports whether the backup ended because the source rejected its user.
func (s State) LockedOut() bool {
	_, ok := s.Journal.Lockout()
	return ok || s.Manifest != nil && !s.Manifest.Lockout.IsZero()
}

// Current is the time up to which all that was written can be restored, if that is known.
func (s State) Current() (time.Time, bool) {
	if s.Mark == nil || !s.Unread && (s.Snapshot == 0 || s.Last < s.Mark.Revision || s.Archived && s.Damage != nil) {
		return time.Time{}, false
	}
	return s.Mark.Time, true
}

// ExamineOptions are the options of [Repository.Examine]. All may be left out.
type ExamineOptions struct {
	Quick      bool // only read up to where each chain was complete
	Identities encryption.Identities
	TempDir    string // where an archived chain is extracted
	// Moves is called whenever a part of the backup was read, and Downloaded with the size of each part of an archived chain.
	Moves      func()
	Downloaded func(bytes int)
}

// Examine tries to restore each of the chains, and returns what can be restored. It writes nothing to the repository.
func (r Repository) Examine(ctx context.Context, heads []Head, o ExamineOptions) (all []State, err error) {
	if o.Moves == nil {
		o.Moves = func() {}
	}
	f := folder{r.Dir}
	for _, h := range heads {
		var s State
		switch {
		case h.Archived:
			s, err = r.examineArchived(ctx, h, o)
		case o.Quick:
			s, err = f.glance(h.Chain)
		default:
			s, err = f.examine(ctx, h.Chain, o.Moves)
		}
		switch {
		case !h.Archived && !exists(f.of(h.Chain)), errors.Is(err, errDeleted): // a run has just deleted it
		case err != nil:
			return nil, err
		default:
			all = append(all, s)
		}
	}
	return all, nil
}

// glance returns errors that say nothing about the chain, as examine does.
func (f folder) glance(c chain.Chain) (State, error) {
	s := State{Chain: c, Unread: true}
	entries, err := os.ReadDir(f.of(c))
	if err != nil {
		return s, err
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			s.Bytes += info.Size()
		}
	}
	// The mark comes first: what it promises is on the disk by then.
	mark, ok, err := c.Complete(f.fs())
	if ok {
		s.Mark = &mark
	}
	if err != nil {
		s.Damage = err
	}
	if s.Journal, err = c.Journal(f.fs()); errors.Is(err, chain.ErrNewer) {
		s.Journal, s.Damage, err = new(chain.Journal), err, nil
	}
	return s, err
}

func (f folder) examine(ctx context.Context, c chain.Chain, moves func()) (State, error) {
	if moves == nil {
		moves = func() {}
	}
	s, err := f.glance(c)
	if s.Unread = false; err != nil {
		return s, err
	}
	tried, err := tryBase(f.base(c), moves)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) || s.Mark != nil {
			s.Damage = err
		}
		return s, nil
	}
	s.Snapshot = tried.Revision()
	h, err := s.History(f.fs(), s.Snapshot)
	if err == nil {
		err = s.follow(ctx, h, tried, moves)
	}
	return s, err
}

// tryBase tries whether a snapshot can be restored.
func tryBase(path string, moves func()) (tried *convert.DryRun, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err == nil {
		tried, err = convert.Check(moving{file, moves}, info.Size())
	}
	if err == nil {
		err = tried.Known()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Base(path), err)
	}
	return tried, nil
}

// moving is a file that says when it was read.
type moving struct {
	io.ReaderAt
	moves func()
}

func (m moving) ReadAt(p []byte, at int64) (int, error) {
	m.moves()
	return m.ReaderAt.ReadAt(p, at)
}

// follow finds the last revision that can be restored.
func (s *State) follow(ctx context.Context, h *chain.History, tried *convert.DryRun, moves func()) error {
	s.Last = s.Snapshot
	for {
		if ctx.Err() != nil {
			return errors.Join(ctx.Err(), h.Close())
		}
		moves()
		r, err := h.Next()
		var gap *chain.GapError
		switch {
		case err == nil:
			if err := tried.Repeat(r); err != nil {
				s.Damage = err
				return h.Close()
			}
			if n := r.Number(); n != 0 {
				s.Last, s.LastTime = n, r.Time
			}
			continue
		case errors.As(err, &gap), errors.Is(err, chain.ErrNewer):
			s.Damage = err
		case !errors.Is(err, io.EOF):
			return err
		case s.Mark != nil && s.Last < s.Mark.Revision:
			s.Damage = fmt.Errorf("revisions %d to %d are missing", s.Last+1, s.Mark.Revision)
			if h.Damage() != nil {
				s.Damage = fmt.Errorf("%w: %w", s.Damage, h.Damage())
			}
		}
		return h.Close()
	}
}

// Newest returns, of each cluster, the newest chain that was complete once: the one that is restored. Clusters come in the order
// of these chains.
func Newest(all []State) (newest []State) {
	for i, s := range all {
		if s.Mark == nil {
			continue
		}
		latest := true
		for _, later := range all[i+1:] {
			latest = latest && (later.Mark == nil || later.ClusterID != s.ClusterID)
		}
		if latest {
			newest = append(newest, s)
		}
	}
	return newest
}
