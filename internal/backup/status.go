package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/progress"
	"github.com/quorumkv/quorumkv/internal/backup/scratch"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// State is what a chain can be restored to.
type State struct {
	Head
	Bytes      int64          // of all its files
	Snapshot   int64          // revision of the snapshot; 0 if no snapshot can be read
	Last       int64          // the newest revision that can be restored
	LastTime   time.Time      // when it came; zero if it is the snapshot's
	Damage     error          // why there is no snapshot, or why a restore of the whole chain fails
	Unreadable error          // why an old chain could not be examined
	Journal    *chain.Journal // never nil; empty for an archived chain without a trial restore
	Unread     bool           // the data was not read, so Snapshot and Last are unknown
	Untried    bool           // the objects are intact, but no restore was tried, because the secret key is missing

	leases []int64 // whose end the chain lacks; nil without a trial restore
}

// Gaps returns the gaps within the chain.
func (s State) Gaps() []chain.Gap {
	if s.Manifest == nil || !s.Journal.IsEmpty() {
		return s.Journal.Gaps()
	}
	return s.Manifest.Gaps
}

// LockedOut reports whether the backup ended because the source rejected its user.
func (s State) LockedOut() bool {
	_, ok := s.Journal.Lockout()
	return ok || s.Manifest != nil && !s.Manifest.Lockout.IsZero()
}

// Current is the time up to which all that was written can be restored, if that is known.
func (s State) Current() (time.Time, bool) {
	if s.Mark == nil || s.Damage != nil || !s.Unread && s.Last < s.Mark.Revision {
		return time.Time{}, false
	}
	return s.Mark.Time, true
}

// ExamineOptions are the options of [Repository.Examine]. All may be left out.
type ExamineOptions struct {
	Quick      bool // only read up to where each chain was complete, and list the newest
	Identities encryption.Identities
	TempDir    string // where an archived chain is extracted
	// Moves is called whenever a part of the backup was read, and Downloaded with the size of each part of an archived chain.
	Moves      func()
	Downloaded func(bytes int)

	untried bool // only verify the hashes of an archived chain
}

// Examine tries to restore each of the chains, and returns what can be restored. It writes nothing to the repository.
func (r Repository) Examine(ctx context.Context, heads []Head, o ExamineOptions) (all []State, err error) {
	if o.Moves == nil {
		o.Moves = func() {}
	}
	for _, h := range heads {
		isNewest := IsNewest(heads, h)
		s := State{Head: h, Journal: new(chain.Journal), Unread: o.Quick}
		err := r.examine(ctx, &s, o, isNewest)
		if h.hasMark() && (s.Damage != nil || errors.Is(err, fs.ErrNotExist)) {
			if again, err := r.Head(ctx, h.Chain); err == nil && !again.wasComplete() {
				continue // retention has just deleted it
			}
		}
		switch {
		case !h.hasMark() && errors.Is(err, fs.ErrNotExist):
			continue
		case err == nil:
		case isNewest || ctx.Err() != nil || errors.Is(err, objstore.ErrUnreachable):
			return nil, err
		default:
			s.Unreadable = err
		}
		all = append(all, s)
	}
	return all, nil
}

// examine fills in a state. Its errors say nothing about the chain.
func (r Repository) examine(ctx context.Context, s *State, o ExamineOptions, isNewest bool) error {
	if err := s.noteDamage(s.Head.Damage); err != nil {
		return err
	}
	if s.Manifest == nil || o.Quick && isNewest {
		entries, err := r.Store.List(ctx, s.Name)
		if err != nil {
			return err
		}
		if s.hasMark() {
			s.Damage = archive.CheckListing(s.Chain, s.Manifest, entries)
		}
		for _, e := range entries {
			s.Bytes += e.Size
		}
	}
	if s.Manifest != nil {
		s.Bytes = s.Manifest.Bytes
	}
	if !s.Archived {
		return s.tryPlain(ctx, r.Dir, o, isNewest)
	} else if o.Quick || s.Manifest == nil {
		return nil
	}
	reader := archive.Reader{Store: r.Store, Chain: s.Chain, Manifest: s.Manifest, Identities: o.Identities, Progress: func(bytes int) {
		if o.Moves(); o.Downloaded != nil {
			o.Downloaded(bytes)
		}
	}}
	if s.Untried = o.untried || o.Identities.Match(s.Manifest.Recipients) != nil; !s.Untried {
		return s.tryArchived(ctx, reader, o)
	}
	result, err := reader.Verify(ctx)
	if s.Last, s.Damage = result.Last, result.Damage; s.Last != 0 {
		s.Snapshot = s.Manifest.Base.Revision
	}
	return err
}

// noteDamage records an error that proves the chain corrupt. It returns any other error, which only means that the check could not run.
func (s *State) noteDamage(err error) error {
	if errors.Is(err, chain.ErrDamaged) || errors.As(err, new(*chain.GapError)) || convert.IsContent(err) && !errors.Is(err, convert.ErrNewFormat) {
		s.Damage, err = err, nil
	}
	return err
}

func (s *State) tryPlain(ctx context.Context, dir string, o ExamineOptions, isNewest bool) error {
	if journal, err := archive.ReadJournal(os.DirFS(dir), s.Chain); err == nil {
		s.Journal = journal
	} else if s.noteDamage(err) != nil {
		return err
	}
	if o.Quick {
		if !isNewest || s.Damage != nil {
			return nil
		}
		return s.noteDamage(archive.CheckPlainFiles(dir, s.Head.Head))
	}
	return s.try(ctx, filepath.Join(dir, s.Name, chain.BaseName), o.Moves, func() (*chain.History, error) {
		return s.History(os.DirFS(dir), s.Snapshot)
	})
}

func (s *State) tryArchived(ctx context.Context, reader archive.Reader, o ExamineOptions) error {
	temp, err := scratch.New(o.TempDir)
	if err != nil {
		return err
	}
	defer temp.Remove()
	base := filepath.Join(temp.Path, chain.BaseName)
	ctx, cancel := context.WithCancel(ctx) // ends the downloads
	defer cancel()
	stream, err := reader.Open(ctx, base)
	if err != nil {
		return s.noteDamage(err)
	}
	s.Journal = stream.Journal
	err = s.try(ctx, base, o.Moves, func() (*chain.History, error) { return stream.History(s.Snapshot), nil })
	if errors.Is(stream.Err(), chain.ErrDamaged) {
		s.Damage = stream.Err()
	}
	return err
}

// tryBase tries whether a snapshot can be restored.
func tryBase(ctx context.Context, path string, moves func()) (tried *convert.DryRun, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err == nil {
		tried, err = convert.Check(progress.File{File: file, Ctx: ctx, Moves: moves}, info.Size())
	}
	if err == nil {
		err = tried.Known()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Base(path), err)
	}
	return tried, nil
}

// try replays a chain without writing anything, and finds the last revision that can be restored.
func (s *State) try(ctx context.Context, base string, moves func(), history func() (*chain.History, error)) error {
	tried, err := tryBase(ctx, base, moves)
	if errors.Is(err, fs.ErrNotExist) || ctx.Err() != nil { // the listing has shown whether a missing snapshot is damage
		return ctx.Err()
	} else if err != nil {
		return s.noteDamage(err)
	}
	s.Snapshot, s.Last = tried.Revision(), tried.Revision()
	h, err := history()
	if err != nil {
		return err
	}
	defer h.Close()
	for ctx.Err() == nil {
		moves()
		r, err := h.Next()
		if err == nil {
			if err := tried.Repeat(r); err != nil {
				s.Damage = err
				return nil
			}
			if n := r.Number(); n != 0 {
				s.Last, s.LastTime = n, r.Time
			}
			continue
		}
		switch {
		case !errors.Is(err, io.EOF):
			return s.noteDamage(err)
		case s.Mark != nil && s.Last < s.Mark.Revision:
			s.Damage = fmt.Errorf("revisions %d to %d are missing", s.Last+1, s.Mark.Revision)
			if h.Damage() != nil {
				s.Damage = fmt.Errorf("%w: %w", s.Damage, h.Damage())
			}
		}
		s.leases = tried.Leases()
		return nil
	}
	return ctx.Err()
}

// IsNewest reports whether h is the newest chain of its cluster that was complete once: the one that is restored.
func IsNewest(heads []Head, h Head) bool {
	return h.wasComplete() && !slices.ContainsFunc(heads, func(other Head) bool {
		return other.ClusterID == h.ClusterID && other.Name > h.Name && other.wasComplete()
	})
}
