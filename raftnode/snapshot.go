package raftnode

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/buffers"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/snap"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Snapshots are made only when somebody needs one: the state file itself is the newest snapshot of this node. A file
// in snap/ is a copy of it at rest, so that a transfer can take its time and be resumed.

const snapDir = datadir.Snap

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// snapshots is the giving side: the file that followers are fetching, at most one.
type snapshots struct {
	file   *snapFile
	making bool
	// ready is when the copy that is being made should be there, on a slow disk.
	ready time.Duration
	// awaited are the questions of those that were told so.
	awaited map[uint64]*peerpb.SnapshotFetch
	// giving is the state that is sent without a copy, nil if none is.
	giving *giving
	// leaving are the pins of earlier ones, until the snap lane has let them go.
	leaving []*backend.Pin
	// copyFor is the member to which that did not succeed.
	copyFor uint64
	// examining says that the state is being read for damage.
	examining bool
	// then runs once making has ended: an installation, which closes the state file that is being copied.
	then    func()
	offered map[uint64]offer // follower -> the MsgSnap that raft sent it
	// wanted says that raft has asked for a snapshot that was not there.
	wanted bool
}

// snapFile is a finished snapshot on disk. Its reader belongs to the snap lane.
type snapFile struct {
	meta    snap.Meta
	reader  *snap.Reader
	lastUse time.Duration
}

// offer is a snapshot that raft waits for a follower to install.
type offer struct {
	index    uint64
	reached  uint64        // the furthest offset that the follower has asked for
	activity time.Duration // when it was sent, or the follower last got further
}

// made ends the making of a copy, whatever came of it.
func (s *snapshots) made() {
	s.making = false
	clear(s.awaited)
	if then := s.then; then != nil {
		s.then = nil
		then()
	}
}

func (s *snapshots) close() error {
	if s.file == nil {
		return nil
	}
	return s.file.reader.Close()
}

// raftSnapshot answers raft's Storage.Snapshot: the file if it still joins the log, else not yet, and one is made.
func (n *Node) raftSnapshot() (*raftpb.Snapshot, error) {
	// raft ignores one from before the receiver was added.
	if f := n.snaps.file; f != nil && f.meta.Index >= max(n.mem.baseIndex, lastAdded(n.view.Roster)) {
		m := f.meta
		return &raftpb.Snapshot{
			Data:     []byte{}, // the content is fetched by the follower, piece by piece
			Metadata: &raftpb.SnapshotMetadata{Index: &m.Index, Term: &m.Term, ConfState: m.ConfState},
		}, nil
	}
	n.snaps.wanted = true
	n.makeSnapshot()
	return nil, raft.ErrSnapshotTemporarilyUnavailable
}

// lastAdded is the index at which the newest member was added, 0 if none was.
func lastAdded(r *apply.Roster) (index uint64) {
	for _, s := range r.Seats {
		index = max(index, s.Since)
	}
	return index
}

// makeSnapshot copies the state file as of now: flushed and pinned, and then copied on the snap lane while writes go on.
func (n *Node) makeSnapshot() {
	n.pinState(&n.state.pin, func(pin *backend.Pin, meta snap.Meta) {
		var read *snap.Reader
		start := n.env.Clock.Now()
		n.snaps.ready = start + restorePatience + time.Duration(pin.Size()/slowCopy)*time.Second
		old := n.snaps.file
		n.snaps.file = nil // it goes first, and whether or not there will be another, it is not to be had any more
		n.snapLane.Do(func() (err error) {
			read, err = n.writeSnapshot(old, meta, pin)
			return err
		}, func(err error) {
			defer n.snaps.made()
			if err != nil {
				// A copy that could not be written costs a follower time, not this node its health.
				n.logger.Warn("snapshot not made", "index", meta.Index, "error", err)
				return
			}
			now := n.env.Clock.Now()
			n.snaps.file = &snapFile{meta: meta, reader: read, lastUse: now}
			observe(n.cfg.Observe.Snapshot, now-start)
			n.logger.Info("snapshot made", "index", meta.Index, "term", meta.Term, "bytes", read.Size(),
				"elapsed", now-start)
			if n.lost.check > 0 {
				n.forgetSnapshot(n.snaps.file)
			}
			n.serveAwaited()
			n.schedule()
		})
	})
}

// pinState flushes and pins the state as of now, unless a snapshot is being made already. Whoever gets the pin ends the making.
func (n *Node) pinState(place **backend.Pin, then func(*backend.Pin, snap.Meta)) {
	if n.snaps.making || n.phase() != running || n.appends.installing {
		return
	}
	n.snaps.making, n.snaps.ready = true, n.env.Clock.Now()+restorePatience
	var (
		pin  *backend.Pin
		meta snap.Meta
	)
	n.startFlush(func(f *apply.Flush) (err error) {
		meta = snap.Meta{Index: f.Index, Term: f.Term, ConfState: f.ConfState}
		pin, err = n.state.db.Pin()
		*place = pin
		return err
	}, func(err error) {
		if !n.stopped && err == nil {
			then(pin, meta)
			return
		}
		n.snaps.made()
		if pin != nil {
			pin.Close()
		}
		if errors.Is(err, env.ErrNoSpace) && !n.stopped {
			n.logger.Warn("snapshot not made", "error", err)
		}
	})
}

func (n *Node) serveAwaited() {
	for _, id := range slices.Sorted(maps.Keys(n.snaps.awaited)) {
		n.serveSnapshot(id, n.snaps.awaited[id])
	}
}

// writeSnapshot runs on the snap lane. The file that it replaces goes first: there is never more than one.
func (n *Node) writeSnapshot(old *snapFile, m snap.Meta, pin *backend.Pin) (*snap.Reader, error) {
	defer pin.Close()
	if err := n.dropSnapshot(old); err != nil {
		return nil, err
	}
	w, err := snap.Create(n.env.FS, snapDir, m, pin.Size())
	if err != nil {
		return nil, err
	}
	if _, err := pin.WriteTo(w); err != nil {
		return nil, errors.Join(fmt.Errorf("copy state at index %d: %w", m.Index, err), w.Abort())
	}
	if err := w.Finish(); err != nil {
		return nil, err
	}
	return snap.Open(n.env.FS, snapDir, m.Index, m.Term)
}

func (n *Node) dropSnapshot(f *snapFile) error {
	if f == nil {
		return nil
	}
	if err := f.reader.Close(); err != nil {
		return err
	}
	return snap.Remove(n.env.FS, snapDir, f.meta.Index, f.meta.Term)
}

// askWhere asks the followers for which raft wants a snapshot where they are, by an offer of nothing (see tellWhere). Others may have
// given them their log back since raft last heard. It must not take a snapshot to find out: there may be no space to make one.
func (n *Node) askWhere() {
	if !n.leads() {
		return
	}
	self, term := n.self.Member, n.term
	n.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == self || p.Next > n.mem.baseIndex {
			return
		}
		m := &raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: &self, To: &id, Term: &term, Snapshot: &raftpb.Snapshot{}}
		if !n.withheld(m) {
			n.send(id, &peerpb.Message{Body: &peerpb.Message_Raft{Raft: m}})
		}
	})
}

// snapshotOffered remembers that raft sent a follower to fetch a snapshot, so that it hears of a failure.
func (n *Node) snapshotOffered(m *raftpb.Message) {
	n.snaps.offered[m.GetTo()] = offer{index: m.GetSnapshot().GetMetadata().GetIndex(), activity: n.env.Clock.Now()}
}

// serveSnapshot sends one piece. Term 0 asks for any snapshot from an index on, which a node that lost its state does before
// it can know one.
func (n *Node) serveSnapshot(from uint64, q *peerpb.SnapshotFetch) {
	if n.raw == nil {
		return
	}
	if n.lost.check > 0 {
		n.send(from, snapshotFailedMessage(q.GetIndex(), q.GetTerm(), "the history of this member has diverged"))
		return
	}
	f, whichever := n.snaps.file, q.GetTerm() == 0
	if whichever && n.applied < q.GetIndex() {
		n.send(from, snapshotFailedMessage(0, 0, fmt.Sprintf("its state is at index %d only", n.applied)))
		return
	}
	if n.snaps.giving.has(from, q) {
		n.givePiece(n.snaps.giving, q.GetOffset())
		return
	}
	if whichever && (f == nil || f.meta.Index < max(q.GetIndex(), n.mem.baseIndex)) {
		if n.snaps.giving == nil && n.snaps.copyFor != from {
			n.give(from)
		} else {
			n.makeSnapshot()
		}
		if n.snaps.making && n.env.Clock.Now() < n.snaps.ready {
			n.send(from, beingMade()) // to ask another member would take longer
			n.snaps.awaited[from] = q
		}
		return
	}
	if f == nil || !whichever && (f.meta.Index != q.GetIndex() || f.meta.Term != q.GetTerm()) {
		n.send(from, snapshotFailedMessage(q.GetIndex(), q.GetTerm(), "not here any more"))
		return
	}
	now := n.env.Clock.Now()
	f.lastUse = now
	offset, chunk := q.GetOffset(), n.cfg.ChunkBytes
	// One that has not heard of the offer may fetch the same file again and again, for a state that it has lost: that is no
	// progress, and raft must offer once more.
	if o, ok := n.snaps.offered[from]; ok && offset > o.reached {
		o.reached, o.activity = offset, now
		n.snaps.offered[from] = o
	}
	var c *peerpb.SnapshotChunk
	n.do(n.snapLane, func() (err error) {
		c, err = readChunk(f.reader, f.meta, int64(offset), chunk)
		return err
	}, func(err error) {
		switch {
		case n.lost.check > 0:
		case err != nil:
			n.logger.Warn("snapshot not readable", "index", f.meta.Index, "offset", offset, "error", err)
			n.send(from, snapshotFailedMessage(f.meta.Index, f.meta.Term, err.Error()))
			n.forgetSnapshot(f) // another copy will do
		default:
			n.send(from, &peerpb.Message{Body: &peerpb.Message_SnapshotChunk{SnapshotChunk: c}})
		}
	})
}

func readChunk(from interface {
	io.ReaderAt
	Size() int64
}, m snap.Meta, offset int64, limit int) (*peerpb.SnapshotChunk, error) {
	size := from.Size()
	if offset < 0 || offset > size {
		return nil, fmt.Errorf("offset %d in a snapshot of %d bytes", offset, size)
	}
	data := *buffers.Pool.Get(int(min(int64(limit), size-offset))) // the transport gives it back
	if n, err := from.ReadAt(data, offset); n < len(data) || err != nil && err != io.EOF {
		return nil, err
	}
	return &peerpb.SnapshotChunk{
		Index: m.Index, Term: m.Term, ConfState: m.ConfState,
		Offset: uint64(offset), Total: uint64(size), Data: data, Crc: crc32.Checksum(data, castagnoli),
	}, nil
}

// snapshotTick tells raft of followers that went silent in the middle of a transfer, without which it would wait for
// them for ever, and removes a file that nobody has asked for in a while.
func (n *Node) snapshotTick(now time.Duration) {
	if n.raw == nil {
		return
	}
	if n.snaps.wanted {
		n.snaps.wanted = false
		n.askWhere()
	}
	for _, id := range slices.Sorted(maps.Keys(n.snaps.offered)) {
		if now-n.snaps.offered[id].activity >= n.cfg.questions(snapshotGiveUp) {
			n.endOffer(id, raft.SnapshotFailure)
		}
	}
	if f := n.snaps.file; f != nil && !n.snaps.making && now-f.lastUse >= snapshotKeep {
		n.forgetSnapshot(f)
	}
	if g := n.snaps.giving; g != nil && now-g.lastUse >= n.cfg.questions(snapshotGiveUp) {
		n.endGiving(func() {})
	}
}

// forgetSnapshot removes a file that is of no more use.
func (n *Node) forgetSnapshot(f *snapFile) {
	if f == nil || n.snaps.file != f {
		return // it is gone, or about to be
	}
	n.snaps.file = nil
	n.snapLane.Do(func() error { return n.dropSnapshot(f) }, func(err error) {
		if err != nil {
			n.logger.Warn("snapshot not removed", "index", f.meta.Index, "error", err)
		}
	})
}

// snapshotTaken ends an offer once the follower acknowledges the index. raft sees that by itself only while its log
// still joins there; otherwise it would wait for this report, and the follower for its next snapshot.
func (n *Node) snapshotTaken(id, index uint64) {
	if o, ok := n.snaps.offered[id]; ok && index >= o.index {
		n.endOffer(id, raft.SnapshotFinish)
	}
}

func (n *Node) endOffer(id uint64, s raft.SnapshotStatus) {
	if _, ok := n.snaps.offered[id]; ok {
		delete(n.snaps.offered, id)
		n.raw.ReportSnapshot(id, s)
		n.schedule()
	}
}

// beingMade is a piece without content. Versions that do not know what it means ignore it.
func beingMade() *peerpb.Message {
	return &peerpb.Message{Body: &peerpb.Message_SnapshotChunk{SnapshotChunk: &peerpb.SnapshotChunk{}}}
}

func snapshotFailedMessage(index, term uint64, reason string) *peerpb.Message {
	return &peerpb.Message{Body: &peerpb.Message_SnapshotFailed{
		SnapshotFailed: &peerpb.SnapshotFailed{Index: index, Term: term, Reason: reason},
	}}
}
