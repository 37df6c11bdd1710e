package raftnode

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/raftnode/scrub"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// walRewrite is a request to replace a WAL in which the scrubber has found corruption. The in-memory log has all its entries, so no peer is
// needed, and wal.Renew is atomic. Unlike other writes, a rewrite releases the WAL when the disk is full, because appends may still succeed.
type walRewrite struct {
	scrub.LogDamage
	content   func() (wal.Snapshot, []*raftpb.Entry)
	rewritten func(scrub.LogDamage)
	tried     func(gone bool) // called after the first attempt; gone means that the corrupt segment was compacted meanwhile

	notBefore time.Duration // of the next attempt; 0 until one has found the disk full
}

func (w *walWriter) requestRewrite(r *walRewrite) {
	w.rewrite = r
	w.reviewSpares()
	w.advance()
}

func (w *walWriter) startRewrite(r *walRewrite) {
	w.begin(opRewrite)
	base, entries := r.content()
	gone := false
	w.run(func() error {
		if gone = r.Segment < w.files.log.Extent().Oldest; gone {
			return nil
		}
		return ballast.Spend(w.env.FS, func() error { return w.files.log.Renew(base, entries) })
	}, func(err error) {
		w.finish(func() {
			switch {
			case errors.Is(err, env.ErrNoSpace):
				r.notBefore = w.env.Clock.Now() + spaceInterval
				w.host.publish()
				w.logger.Warn("scrubber found corruption in the WAL, but there is no disk space to rewrite it", "what", r.What)
			case err != nil:
				w.host.fail(fmt.Errorf("write-ahead log: %s: %w", r.What, err))
			case gone:
				w.rewrite = nil
			default:
				w.rewrite, w.sealed, w.idleFrom = nil, false, w.env.Clock.Now()
				r.rewritten(r.LogDamage)
				if r.Serious {
					w.logger.Warn("scrubber found corruption in the WAL: rewrote it from memory", "what", r.What, "from", base.Index)
				} else {
					w.logger.Info("scrubber found an unreadable part of the WAL that is not needed: rewrote the WAL",
						"what", r.What, "from", base.Index)
				}
			}
		})
		if tried := r.tried; tried != nil && !w.stopped {
			r.tried = nil
			tried(gone)
		}
	})
}

// damage describes corruption whose repair waits for disk space, or returns "".
func (w *walWriter) damage() string {
	if r := w.rewrite; r != nil && r.Serious && r.notBefore > 0 {
		return r.What + "; the WAL is about to be rewritten from memory"
	}
	return ""
}

// replace puts the result of a logRepair in the place of the WAL, and opens it.
func (w *walWriter) replace(l repairedLog, done func(wal.Recovered, wal.HardState, error)) {
	var rec wal.Recovered
	var hard wal.HardState
	w.run(func() (err error) {
		if err = w.files.rebuild(l); err == nil {
			rec, err = w.files.openLog(nil, 0)
		}
		hard = w.files.hard
		return err
	}, func(err error) {
		w.idleFrom = w.env.Clock.Now()
		done(rec, hard, err)
	})
}

// extent tells the scrubber which part of the WAL it may read. ok is false while the WAL is not in use, or is about to be rewritten.
func (w *walWriter) extent(done func(x wal.Extent, ok bool)) {
	if !w.core.Running() || w.rewrite != nil {
		done(wal.Extent{}, false)
		return
	}
	var x wal.Extent
	w.run(func() error {
		x = w.files.log.Extent()
		return nil
	}, func(error) { done(x, true) })
}

// scrubHardState checks the hard state file, and rewrites it if it is corrupt.
func (w *walWriter) scrubHardState(done func(damage, err error)) {
	var damage error
	w.run(func() error {
		return ballast.Spend(w.env.FS, func() (err error) {
			damage, err = w.files.hardFile.Mend(w.env.FS)
			return err
		})
	}, func(err error) { done(damage, err) })
}
