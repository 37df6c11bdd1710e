package raftnode

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/wire/buffers"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/snap"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// fetch is the receiving side of a snapshot. It asks for a few pieces ahead of what is stored, so that neither the network nor a disk waits for
// the other. The pace is the receiver's, a lost piece is asked for again, and little is held in memory, which is used again and again.
type fetch struct {
	from  uint64
	offer *raftpb.Message // the MsgSnap that started it; nil when the node restores its lost state
	meta  snap.Meta       // index 0 until the first piece names it
	total uint64
	next  uint64 // offset of the piece to come
	until uint64 // what is before this offset was asked for

	writing  int    // pieces on the snap lane
	stored   uint64 // what is before this offset has left it
	staging  bool   // all are there, and the lane makes a state of them
	arrival  arrival
	filling  *backend.Filling // gets the same
	asked    time.Duration
	progress time.Duration
}

// arrival verifies the pieces that came. For what the leader offers it is a [snap.Receiver], which keeps them as a file: a log that begins
// behind a snapshot is worth nothing without it. A node that asked for a state by itself asks again after a crash.
type arrival interface {
	Chunk(offset int64, data []byte) error
	Finish() (content int64, err error)
	Abort() error
}

// staged is a received snapshot turned into a complete state generation that is not current yet. It is claimed by the
// MsgStorageAppend that raft answers the offer with, or discarded when raft wants none of it.
type staged struct {
	meta    snap.Meta
	gen     *backend.Staged
	machine *apply.Machine // on gen
	rebuild bool           // asked for by this node, not offered by the leader: raft does not hear of it, and no file was kept
}

// fetchSnapshot begins to fetch what the leader offered. raft hears of the offer only when the content is here, so a
// slow transfer blocks neither votes nor appends.
func (n *Node) fetchSnapshot(from uint64, m *raftpb.Message) {
	meta := m.GetSnapshot().GetMetadata()
	n.tellWhere(m)
	if meta.GetIndex() <= n.applied {
		return
	}
	if f := n.fetch; f != nil && !f.staging && f.offer != nil && f.offer.GetTerm() < m.GetTerm() {
		// What a former leader offered raft would not take any more, and its sender may be gone.
		n.abandonFetch("there is an offer of a later term")
	}
	if f := n.fetch; f != nil && !f.staging && f.offer == nil {
		n.abandonFetch("the leader offers one, and the log needs it")
	}
	if n.fetch != nil || n.staged != nil {
		return // one at a time; raft offers again
	}
	n.beginFetch(&fetch{
		from: from, offer: m,
		meta: snap.Meta{Index: meta.GetIndex(), Term: meta.GetTerm(), ConfState: meta.GetConfState()},
	})
}

// tellWhere lets raft answer an offer with where this node is. The leader may know only where it was before others gave it
// its log back, or a state. If the leader's log has what follows, entries come instead of the snapshot: they take less
// time, and room on a disk that may be full.
func (n *Node) tellWhere(offer *raftpb.Message) {
	_ = n.raw.Step(&raftpb.Message{
		Type: raftpb.MsgSnap.Enum(), From: offer.From, To: offer.To, Term: offer.Term,
		Snapshot: &raftpb.Snapshot{}, // at no index: raft ignores it, and says up to where it has everything
	})
	n.schedule()
}

// restoreState asks a peer for any snapshot: this node's own state is lost, its log is not.
func (n *Node) restoreState(peer uint64) {
	n.beginFetch(&fetch{from: peer})
}

// restoreFromNext turns to the peer after one that could not help. fetchTick asks it in a moment: peers that cannot help
// either, or a full disk here, must not make this a race around the cluster.
func (n *Node) restoreFromNext(peer uint64) {
	now := n.env.Clock.Now()
	if n.repair != nil {
		n.turnToNext()
		n.repair.asked = now
		return
	}
	next := n.nextGiver(peer)
	if next <= peer {
		n.lost.rounds++
	}
	// The time limit matters when there are many peers: each that has no state itself costs a timeout.
	if n.lost.suspect && (n.lost.rounds >= suspectRounds || now-n.lost.since >= suspectPeers*n.cfg.questions(restorePatience)) {
		n.insist(next)
		return
	}
	n.fetch = &fetch{from: n.nextGiver(peer), asked: now, progress: now}
}

func (n *Node) beginFetch(f *fetch) {
	f.progress = n.env.Clock.Now()
	n.fetch = f
	n.logger.Info("fetching a snapshot", "from", n.nameOf(f.from), "from-id", hex(f.from), "index", f.meta.Index)
	n.askPiece()
}

// askPiece asks for the next piece alone: the first one, or one that did not come.
func (n *Node) askPiece() {
	n.fetch.until = n.fetch.next
	n.askFor(n.fetch.next)
}

// piecesAhead is how many pieces are on the way at most, up to the disk.
const piecesAhead = 8

// askAhead asks for the pieces that follow, of the size of one that came.
func (n *Node) askAhead(size uint64) {
	f := n.fetch
	for f.until = max(f.until, f.next); f.until < min(f.total, f.stored+piecesAhead*size); f.until += size {
		n.askFor(f.until)
	}
}

func (n *Node) askFor(offset uint64) {
	f := n.fetch
	f.asked = n.env.Clock.Now()
	q := &peerpb.SnapshotFetch{Index: f.meta.Index, Term: f.meta.Term, Offset: offset}
	if f.meta.Index == 0 {
		q.Index = n.leastSnapshot()
	}
	n.send(f.from, &peerpb.Message{Body: &peerpb.Message_SnapshotFetch{SnapshotFetch: q}})
}

// leastSnapshot is the index from which on a snapshot is of use to a node that lost its state or its log: one that is older
// does not join with the log, or has nothing that the node lacks. A peer may have such a one at hand, for somebody else.
func (n *Node) leastSnapshot() uint64 {
	if n.repair != nil {
		return max(n.repair.from.Index+1, n.lost.least)
	}
	return max(n.mem.baseIndex, n.lost.least)
}

// unknownTo tells whether a state that a peer gave is from before this member was added. raft would not listen to anybody with it.
func (n *Node) unknownTo(v *apply.View) bool {
	return !slices.ContainsFunc(v.Members, func(m apply.Member) bool { return m.ID == n.self.Member })
}

// snapshotChunk takes one piece to the snap lane. Pieces that were not asked for (late, duplicated) are dropped.
func (n *Node) snapshotChunk(from uint64, c *peerpb.SnapshotChunk) {
	f := n.fetch
	switch {
	case f != nil && from == f.from && f.offer == nil && f.next == 0 && c.GetTotal() == 0: // it is being made
		f.progress = n.env.Clock.Now()
		return
	case f == nil || from != f.from || f.staging || c.GetOffset() != f.next,
		f.meta.Index != 0 && (c.GetIndex() != f.meta.Index || c.GetTerm() != f.meta.Term),
		len(c.GetData()) == 0 || crc32.Checksum(c.GetData(), castagnoli) != c.GetCrc():
		return
	case f.meta.Index == 0:
		f.meta = snap.Meta{Index: c.GetIndex(), Term: c.GetTerm(), ConfState: c.GetConfState()}
	}
	f.total = c.GetTotal()
	f.next += uint64(len(c.GetData()))
	f.writing++
	size := uint64(len(c.GetData()))
	n.askAhead(size)
	n.do(n.snapLane, func() error { return n.storePiece(f, c) }, func(err error) {
		f.writing--
		if n.fetch != f {
			return
		}
		if err != nil {
			n.giveUp(fmt.Sprintf("store piece at offset %d: %v", c.GetOffset(), err))
			return
		}
		f.progress = n.env.Clock.Now()
		f.stored += size
		n.askAhead(size)
		if f.next == f.total && f.writing == 0 {
			n.stage(f)
		}
	})
}

func (n *Node) storePiece(f *fetch, c *peerpb.SnapshotChunk) (err error) {
	data := c.GetData()
	defer buffers.Pool.Put(&data) // see transport.Decode
	if f.arrival == nil {
		if err = n.expect(f, int64(c.GetTotal())); err != nil {
			return err
		}
	}
	if f.filling == nil {
		if f.filling, err = backend.Fill(n.env.FS, stateDir, n.cfg.Backend, int64(c.GetTotal())); err != nil {
			return err
		}
	}
	if err := f.arrival.Chunk(int64(c.GetOffset()), data); err != nil {
		return err
	}
	_, err = f.filling.Write(data)
	return err
}

func (n *Node) expect(f *fetch, total int64) error {
	if f.offer == nil {
		a, err := snap.Expect(f.meta, total)
		if err == nil {
			f.arrival = a
		}
		return err
	}
	r, err := snap.Receive(n.env.FS, snapDir, f.meta, total)
	if err == nil {
		f.arrival = r
	}
	return err
}

// end removes what came, unless it was made a state. It runs on the snap lane.
func (f *fetch) end() (err error) {
	if f.filling != nil {
		err = f.filling.Discard()
	}
	if f.arrival != nil {
		err = errors.Join(err, f.arrival.Abort())
	}
	f.filling, f.arrival = nil, nil
	return err
}

// stage ends the verification and opens the state generation that was filled, still on the snap lane.
func (n *Node) stage(f *fetch) {
	f.staging = true
	var s *staged
	n.do(n.snapLane, func() (err error) {
		content, err := f.arrival.Finish()
		if err != nil {
			return errors.Join(err, f.end())
		}
		gen, err := f.filling.Stage(content)
		f.filling, f.arrival = nil, nil
		if errors.Is(err, backend.ErrDamaged) {
			err = fmt.Errorf("%w: %w", snap.ErrDamaged, err)
		}
		if err == nil {
			s, err = n.openStaged(f.meta, gen)
		}
		if err != nil && f.offer != nil {
			err = errors.Join(err, snap.Remove(n.env.FS, snapDir, f.meta.Index, f.meta.Term))
		}
		return err
	}, func(err error) {
		f.staging = false
		if errors.Is(err, snap.ErrDamaged) {
			n.refuseDamaged(err)
			return
		}
		if err != nil {
			n.giveUp(err.Error())
			return
		}
		n.staged, s.rebuild = s, f.offer == nil
		err = n.histories.contradicts(s.machine.View())
		if f.offer == nil && n.unknownTo(s.machine.View()) {
			n.lost.least = s.meta.Index + 1
			err = fmt.Errorf("at index %d this member was not added yet", s.meta.Index)
		}
		if err != nil {
			n.discardStaged(func() {})
			n.giveUp(err.Error())
			return
		}
		n.fetch = nil
		n.logger.Info("snapshot received", "from", n.nameOf(f.from), "from-id", hex(f.from), "index", f.meta.Index, "bytes", f.total)
		if f.offer == nil {
			n.installRestored(f.from)
			return
		}
		n.stepOffer(f.offer)
	})
}

// stepOffer lets raft decide about a snapshot. If it takes it, the next Ready carries it (install.go), and has to come before anything else:
// raft has the snapshot's configuration already.
func (n *Node) stepOffer(m *raftpb.Message) {
	_ = n.raw.Step(m)
	for n.raw.HasReady() && !n.stopped {
		n.process(n.raw.Ready())
	}
	n.schedule()
}

// giveUp ends a transfer that cannot succeed and tells the leader, so that raft tries again.
func (n *Node) giveUp(reason string) {
	f := n.fetch
	n.abandonFetch(reason)
	if f.offer != nil {
		n.send(f.from, snapshotFailedMessage(f.meta.Index, f.meta.Term, reason))
		return
	}
	n.restoreFromNext(f.from)
}

// refuseDamaged is giveUp for a snapshot that came as a whole and turned out to be damaged: the sender may not know that
// what it copies is.
func (n *Node) refuseDamaged(err error) {
	f := n.fetch
	m := snapshotFailedMessage(f.meta.Index, f.meta.Term, err.Error())
	m.GetSnapshotFailed().Damaged = true
	n.abandonFetch(err.Error())
	n.send(f.from, m)
	if f.offer == nil {
		n.restoreFromNext(f.from)
	}
}

// abandonFetch ends a transfer and removes what came of it.
func (n *Node) abandonFetch(reason string) {
	f := n.fetch
	n.fetch = nil
	n.logger.Warn("snapshot not received", "from", n.nameOf(f.from), "from-id", hex(f.from), "index", f.meta.Index, "reason", reason)
	n.snapLane.Do(f.end, func(err error) {
		if err != nil {
			n.logger.Warn("partial snapshot not removed", "index", f.meta.Index, "error", err)
		}
	})
}

// snapshotFailed hears from the other side of a transfer that it is over.
func (n *Node) snapshotFailed(from uint64, m *peerpb.SnapshotFailed) {
	if f := n.fetch; f != nil && f.from == from && f.meta.Index == m.GetIndex() && !f.staging {
		n.giveUp(m.GetReason())
		return
	}
	if m.GetDamaged() {
		n.verifier.examine(m.GetIndex())
	}
	n.sender.fetchFailed(from, m.GetIndex())
}

// fetchTick asks again for a piece that did not come and ends a transfer without progress.
func (n *Node) fetchTick(now time.Duration) {
	f := n.fetch
	switch {
	case f == nil || f.staging:
	case f.offer != nil && f.meta.Index <= n.applied:
		n.abandonFetch("the leader's log has brought more")
	case f.writing > 0:
	case now-f.progress >= n.cfg.questions(snapshotGiveUp):
		n.giveUp("no answer")
	case f.offer == nil && f.next == 0 && now-f.progress >= n.cfg.questions(restorePatience):
		n.giveUp("no answer yet") // any other peer will do as well
	case now-f.asked >= snapshotRetry:
		n.askPiece()
	}
}

// discardUnclaimed drops a staged snapshot that raft did not ask to install in the turn after the offer.
func (n *Node) discardUnclaimed() {
	s := n.staged
	if s == nil || s.rebuild || n.appends.holdsSnapshot() {
		return
	}
	n.discardStaged(func() {})
}

// discardStaged drops the staged snapshot, and then goes on.
func (n *Node) discardStaged(then func()) {
	s := n.staged
	n.staged = nil
	n.do(n.snapLane, func() error {
		return errors.Join(s.gen.Discard(), n.removeFile(s))
	}, func(err error) {
		if err != nil {
			n.logger.Warn("unused snapshot not removed", "index", s.meta.Index, "error", err)
		}
		then()
	})
}

// nextPeer is the member after id, in the order of ids, that is not this node and may replace its state or its log.
func (n *Node) nextPeer(id uint64) uint64 { return following(n.givers(), id) }

// nextGiver is nextPeer for a state. Every other round is for those alone that were heard lately: each that is down costs time. So are all
// rounds while this node has a state that may be sound: it tries that before it waits for others.
func (n *Node) nextGiver(id uint64) uint64 {
	givers := n.givers()
	if n.lost.rounds%2 == 0 || n.lost.suspect {
		now := n.env.Clock.Now()
		heard := slices.DeleteFunc(slices.Clone(givers), func(id uint64) bool { return !n.live.heardWithin(id, restorePatience, now) })
		if len(heard) > 0 {
			givers = heard
		}
	}
	return following(givers, id)
}

// givers are the members that may replace this node's state or its log, in the order of ids. Learners have the same entries as voters. Without
// a state this node knows only who was a member once: whoever has called it since may help, too.
func (n *Node) givers() []uint64 {
	var others []uint64
	for _, m := range n.Members() {
		others = append(others, m.ID)
	}
	if n.view == nil {
		others = append(others, n.live.everHeard()...)
	}
	others = slices.DeleteFunc(others, func(id uint64) bool {
		return id == n.self.Member || n.lost.sources != nil && !slices.Contains(n.lost.sources, id)
	})
	slices.Sort(others)
	return slices.Compact(others)
}

// following is the first of a sorted list after id, or else the first of all; 0 if there is none.
func following(sorted []uint64, id uint64) uint64 {
	if len(sorted) == 0 {
		return 0
	}
	at, found := slices.BinarySearch(sorted, id)
	if found {
		at++
	}
	return sorted[at%len(sorted)]
}
