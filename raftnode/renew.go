package raftnode

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/raftnode/scrub"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// A log that the scrubber found damaged is renewed: it begins anew behind the state with the entries that memory holds, in one
// step (log.go has them, wal.Renew says why it is one step). What is found in a segment that was compacted meanwhile does not
// count, and the log is read again.

// logRenewal is a log that is to be written anew.
type logRenewal struct {
	scrub.LogDamage
	confirmed bool // the log still has that segment
	notBefore time.Duration
	tried     func(gone bool) // called after the first attempt
}

// scrubHost is the node as its scrubber sees it.
type scrubHost struct{ n *Node }

func (n *Node) newScrubber() *scrub.Scrubber {
	return scrub.New(scrubHost{n}, scrub.Config{
		Clock: n.env.Clock, FS: n.env.FS, Lane: n.env.Lane("scrub"), Rand: n.env.Rand, Logger: n.logger,
		Rate: n.cfg.ScrubRate, Interval: n.cfg.ScrubInterval,
		LogDir: walDir, Log: walConfig(n.cfg, n.identity),
	})
}

// Scrub reads all files now, as fast as the disk does, and then calls done, on the loop, unless the node stops first. What
// is found is mended as if it had been found in time; Status counts it.
func (n *Node) Scrub(done func()) { n.scrubber.Now(done) }

func (h scrubHost) Failed(err error) { h.n.fail(err) }

func (h scrubHost) MendIdentity(done func(damage, err error)) {
	n := h.n
	var damage error
	n.do(n.applyLane, func() error {
		return ballast.Spend(n.env.FS, func() (err error) {
			damage, err = wal.MendIdentity(n.env.FS, n.state.identity)
			return err
		})
	}, func(err error) { done(damage, err) })
}

func (h scrubHost) MendHardState(done func(damage, err error)) {
	n := h.n
	var damage error
	n.onWAL(func() error {
		return ballast.Spend(n.env.FS, func() (err error) {
			damage, err = n.disk.hardFile.Mend(n.env.FS)
			return err
		})
	}, func(err error) { done(damage, err) })
}

func (h scrubHost) Log(done func(x wal.Extent, ok bool)) {
	n := h.n
	if n.raw == nil || n.renewal != nil {
		done(wal.Extent{}, false)
		return
	}
	var x wal.Extent
	n.onWAL(func() error {
		x = n.disk.log.Extent()
		return nil
	}, func(error) { done(x, true) })
}

// LogDamaged has the log written anew as soon as may be.
func (h scrubHost) LogDamaged(d scrub.LogDamage, tried func(gone bool)) {
	h.n.renewal = &logRenewal{LogDamage: d, tried: tried}
	h.n.reviewSpares()
	h.n.startAppend()
}

func (h scrubHost) State(done func(*backend.DB)) { h.n.verifier.currentFile(done) }

func (h scrubHost) StateDamaged(db *backend.DB, why error, done func(same bool)) {
	h.n.logger.Warn("scrubber found corruption in the state file", "error", why)
	h.n.verifier.check(db, why, done)
}

// renewLog writes the log anew if that is due and the wal lane is free: what memory holds is then what the log holds.
// Nothing is appended meanwhile.
func (n *Node) renewLog() {
	r := n.renewal
	if r == nil || n.appends.busy || n.phase() != running || n.env.Clock.Now() < r.notBefore {
		return
	}
	base, entries := n.logToKeep()
	n.appends.busy = true
	gone := false
	n.onWAL(func() error {
		if gone = r.Segment < n.disk.log.Extent().Oldest; gone {
			return nil
		}
		return ballast.Spend(n.env.FS, func() error { return n.disk.log.Renew(base, entries) })
	}, func(err error) {
		n.appends.busy = false
		switch {
		case errors.Is(err, env.ErrNoSpace):
			r.confirmed = true
			n.publish()
			n.logger.Warn("scrubber found corruption in the WAL, but there is no disk space to rewrite it", "what", r.What)
			r.notBefore = n.env.Clock.Now() + spaceInterval
		case err != nil:
			n.fail(fmt.Errorf("write-ahead log: %s: %w", r.What, err))
			return
		default:
			n.renewal = nil
			if !gone {
				n.logRenewed(r, base)
			}
		}
		n.startAppend()
		n.schedule()
		if tried := r.tried; tried != nil {
			r.tried = nil
			tried(gone)
		}
	})
}

// logToKeep is all of the log that the state file does not hold durably. A node alone keeps the rest, too: from a log that
// goes back to the beginning it can make its state anew, and nobody else can help it.
func (n *Node) logToKeep() (wal.Snapshot, []*raftpb.Entry) {
	base := wal.Snapshot{Index: n.mem.baseIndex, ConfState: n.mem.conf}
	if n.hasPeers() {
		base.Index = max(base.Index, n.flush.durable)
	}
	base.Term = n.mem.termOf(base.Index)
	return base, n.mem.entries[base.Index-n.mem.baseIndex:]
}

func (n *Node) logRenewed(r *logRenewal, base wal.Snapshot) {
	n.appends.sealed, n.appends.idleFrom = false, n.env.Clock.Now()
	n.scrubber.LogRenewed(r.LogDamage)
	if !r.Serious {
		n.logger.Info("scrubber found an unreadable part of the WAL that is not needed: rewrote the WAL", "what", r.What,
			"from", base.Index)
		return
	}
	n.logger.Warn("scrubber found corruption in the WAL: rewrote it from memory", "what", r.What, "from", base.Index)
}
