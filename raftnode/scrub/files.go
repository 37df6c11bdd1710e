package scrub

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// The steps of a pass, in order. Each begins the next.

func (s *Scrubber) identity(p *pass) {
	s.host.MendIdentity(func(damage, err error) {
		if s.mended(p, "identity", damage, err, &s.stats.Identity) {
			s.hardState(p)
		}
	})
}

func (s *Scrubber) hardState(p *pass) {
	s.host.MendHardState(func(damage, err error) {
		if s.mended(p, "hard state", damage, err, &s.stats.HardState) {
			s.log(p)
		}
	})
}

// mended takes what came of a look at a file that memory has as well, and says whether to go on.
func (s *Scrubber) mended(p *pass, file string, damage, err error, count *uint64) bool {
	switch {
	case damage == nil && err != nil:
		s.leaveOut(p, file, err)
	case damage == nil:
	case errors.Is(err, env.ErrNoSpace):
		s.leaveOut(p, file, fmt.Errorf("the file is corrupt (%w), and there is no disk space to rewrite it: %w", damage, err))
	case err != nil:
		s.host.Failed(fmt.Errorf("the %s is corrupt (%w) and could not be rewritten: %w", file, damage, err))
		return false
	default:
		*count++
		s.cfg.Logger.Warn("scrubber found a corrupt file: rewrote it from memory", "what", file, "error", damage)
	}
	return true
}

func (s *Scrubber) log(p *pass) {
	s.host.Log(func(x wal.Extent, ok bool) {
		if !ok {
			p.partial = true // it is being repaired
			s.state(p)
			return
		}
		p.log = wal.NewScrub(s.cfg.FS, s.cfg.LogDir, s.cfg.Log, x)
		s.logPiece(p)
	})
}

func (s *Scrubber) logPiece(p *pass) {
	var read int64
	var done bool
	s.readPiece(p, func() (err error) {
		read, done, err = p.log.Next(s.piece())
		return err
	}, func(err error) {
		if !s.stopped {
			s.read(p, read, s.afterLogPiece(p, done, err))
		}
	})
}

// afterLogPiece says what to do next.
func (s *Scrubber) afterLogPiece(p *pass, done bool, err error) func(*pass) {
	var corrupt *wal.CorruptError
	switch {
	case errors.As(err, &corrupt):
		return s.renewLog(LogDamage{What: corrupt.Error(), Serious: true, Segment: p.log.Reading})
	case err != nil:
		s.leaveOut(p, "log", err)
	case !done:
		return s.logPiece
	default:
		if what, rotten := p.log.Leftovers(); what != "" {
			return s.renewLog(LogDamage{What: what, Serious: rotten, Segment: p.log.Reading})
		}
	}
	return s.state
}

func (s *Scrubber) renewLog(d LogDamage) func(*pass) {
	return func(p *pass) {
		s.host.LogDamaged(d, func(gone bool) {
			if gone {
				s.log(p) // what is behind that segment has not been read
				return
			}
			s.state(p)
		})
	}
}

func (s *Scrubber) state(p *pass) {
	s.host.State(func(db *backend.DB) {
		if db == nil {
			p.partial = true // it is being rebuilt
			s.end(p)
			return
		}
		p.db = db
		s.readPiece(p, func() error {
			_, err := apply.Inspect(p.db)
			return err
		}, func(err error) {
			p.rows = mvcc.NewVerifier(p.db)
			s.afterStatePiece(p, 0, false, err)
		})
	})
}

func (s *Scrubber) statePiece(p *pass) {
	var slice mvcc.Slice
	var done bool
	s.readPiece(p, func() (err error) {
		var damage []error
		slice, done, err = p.rows.Next(s.piece(), func(bad error) { damage = append(damage, bad) })
		return cmp.Or(append(damage, err)...)
	}, func(err error) { s.afterStatePiece(p, slice.Bytes, done, err) })
}

// afterStatePiece takes what came of a piece of the state file.
func (s *Scrubber) afterStatePiece(p *pass, bytes int64, done bool, err error) {
	switch {
	case s.stopped:
		return
	case err == nil && !done:
		s.read(p, bytes, s.statePiece)
		return
	case err == nil, errors.Is(err, backend.ErrClosed):
		// Another state came in its place: all of that was read then.
	case errors.Is(err, backend.ErrDamaged):
		s.read(p, bytes, func(p *pass) { s.stateDamaged(p, err) })
		return
	default:
		s.leaveOut(p, "state", err)
	}
	s.read(p, bytes, s.end)
}

func (s *Scrubber) stateDamaged(p *pass, why error) {
	s.host.StateDamaged(p.db, fmt.Errorf("scrub: %w", why), func(same bool) {
		if same {
			s.stats.State++
		}
		s.end(p)
	})
}
