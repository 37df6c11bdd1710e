package raftnode

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/internal/raftmsg"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/snap"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const snapDir = datadir.Snap

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// snapshotSender serves this node's state to peers.
//
// Snapshots are pulled (docs/decisions/0002-snapshots-are-pulled.md). raft's MsgSnap carries no data and is only an offer. The receiver
// requests the content chunk by chunk (snapshotFetcher), so the sender keeps no position and repeats nothing. A member without a usable
// state does not wait for an offer, but asks any peer for any snapshot from a minimum index on.
//
// No snapshot exists until a peer needs one, because the state file itself is the newest snapshot. The sender flushes and pins the state
// file, and reads the chunks from one of two sources (snapshot_source.go):
//
//   - A copy in snap/. Writing it takes time and space, but it releases the pin early, serves any number of peers, and lets a slow transfer
//     resume. Every offer is served from a copy.
//   - A stream from the pinned state file, which needs no copy. It serves one member without a state. A second such member gets a copy,
//     and so does a member whose stream was aborted.
//
// Invariants:
//
//   - There is at most one copy and one stream, and at most one of them is being prepared.
//   - The state file is not closed or replaced while the sender holds a pin; see postpone, closeStream and Node.afterReaders.
//   - raft learns the outcome of every offer, because it sends the follower nothing else until then.
//   - While a follower makes progress with a copy, the copy stays, and the log is kept from its index on (awaited).
//   - A state that is known to have diverged is never served.
type snapshotSender struct {
	*replica
	host  senderHost
	lane  env.Lane
	lost  *stateLoss
	stall *walWatchdog

	file   *snapshotCopy   // nil unless a copy exists
	stream *snapshotStream // nil unless a stream is open
	// closing holds the pins of earlier streams until the snap lane has released them.
	closing []*backend.Pin
	// needsCopy is the member whose stream was aborted last.
	needsCopy uint64

	preparing bool                             // a source is being pinned or written
	copying   uint64                           // the index of the copy that is being written, or 0
	readyBy   time.Duration                    // when it should be ready, even on a slow disk
	waiting   map[uint64]*peerpb.SnapshotFetch // the requests of peers that were told to wait for it
	postponed func()                           // an installation that waits for it

	offers map[uint64]offer // by follower
	wanted bool             // raft has asked since the last tick for a snapshot that did not exist
}

// senderHost is what the snapshotSender needs from the node.
type senderHost interface {
	canPinState() bool
	pinState(forStream bool, done func(*backend.Pin, snap.Meta, error))
}

// offer is a MsgSnap whose outcome raft is waiting for.
type offer struct {
	index    uint64
	reached  uint64        // the highest offset that the follower has requested
	activity time.Duration // when the offer was sent, or when reached last grew
}

func newSnapshotSender(r *replica, host senderHost, lane env.Lane, lost *stateLoss, stall *walWatchdog) *snapshotSender {
	return &snapshotSender{
		replica: r, host: host, lane: lane, lost: lost, stall: stall,
		waiting: map[uint64]*peerpb.SnapshotFetch{}, offers: map[uint64]offer{},
	}
}

// raftSnapshot implements raft's Storage.Snapshot. It describes the copy if the log continues from there, and otherwise starts a new copy.
func (s *snapshotSender) raftSnapshot() (*raftpb.Snapshot, error) {
	// A follower's raft ignores a snapshot in which the follower is not a member yet.
	if f := s.file; f != nil && f.meta.Index >= max(s.mem.baseIndex, lastAdded(s.view.Roster)) {
		m := f.meta
		return &raftpb.Snapshot{
			Data:     []byte{},
			Metadata: &raftpb.SnapshotMetadata{Index: &m.Index, Term: &m.Term, ConfState: m.ConfState},
		}, nil
	}
	s.wanted = true
	s.makeCopy()
	return nil, raft.ErrSnapshotTemporarilyUnavailable
}

// lastAdded returns the index at which the newest member was added, or 0.
func lastAdded(r *apply.Roster) (index uint64) {
	for _, s := range r.Seats {
		index = max(index, s.Since)
	}
	return index
}

// serve responds to a request for one chunk. A request with term 0 accepts any snapshot from its index on.
func (s *snapshotSender) serve(from uint64, q *peerpb.SnapshotFetch) {
	f, anySnapshot := s.file, q.GetTerm() == 0
	switch {
	case s.raw == nil:
	case s.lost.check > 0:
		s.send(from, snapshotFailedMessage(q.GetIndex(), q.GetTerm(), "the history of this member has diverged"))
	case anySnapshot && s.applied < q.GetIndex():
		s.send(from, snapshotFailedMessage(0, 0, fmt.Sprintf("the peer has applied entries only up to index %d", s.applied)))
	case s.stream != nil && s.stream.to == from && s.stream.satisfies(q):
		stream := s.stream
		s.sendChunk(from, &stream.snapshotSource, q.GetOffset(), func() bool { return s.stream == stream }, s.abortStream)
	case anySnapshot && (f == nil || f.meta.Index < max(q.GetIndex(), s.mem.baseIndex)):
		s.prepareFor(from, q)
	case f == nil || !f.satisfies(q):
		s.send(from, snapshotFailedMessage(q.GetIndex(), q.GetTerm(), "the snapshot is no longer available"))
	default:
		// A follower that missed the offer may fetch the same copy repeatedly, for a state that it has lost. That does not count as progress:
		// the offer has to time out, so that raft repeats it.
		if o, ok := s.offers[from]; ok && q.GetOffset() > o.reached {
			o.reached, o.activity = q.GetOffset(), s.env.Clock.Now()
			s.offers[from] = o
			f.progressed(from, o.reached+uint64(s.cfg.ChunkBytes), o.activity)
		}
		s.sendChunk(from, &f.snapshotSource, q.GetOffset(), func() bool { return s.lost.check == 0 }, func() { s.removeCopy(f) })
	}
}

// prepareFor prepares a source for a member without a state. It tells the member to wait, which is faster than asking another peer.
func (s *snapshotSender) prepareFor(member uint64, q *peerpb.SnapshotFetch) {
	if s.stream == nil && s.needsCopy != member {
		s.openStream(member)
	} else {
		s.makeCopy()
	}
	if s.preparing && s.env.Clock.Now() < s.readyBy {
		s.send(member, chunkMessage(&peerpb.SnapshotChunk{})) // an empty chunk means "wait"; older builds ignore it
		s.waiting[member] = q
	}
}

func (s *snapshotSender) serveWaiting() {
	for _, id := range slices.Sorted(maps.Keys(s.waiting)) {
		s.serve(id, s.waiting[id])
	}
}

// sendChunk reads a chunk on the snap lane, and sends it if the source is still valid then. It calls drop if the source is unreadable.
func (s *snapshotSender) sendChunk(to uint64, src *snapshotSource, offset uint64, valid func() bool, drop func()) {
	src.lastUse = s.env.Clock.Now()
	var chunk *peerpb.SnapshotChunk
	s.do(s.lane, func() (err error) {
		chunk, err = src.readChunk(int64(offset), s.cfg.ChunkBytes)
		return err
	}, func(err error) {
		switch {
		case !valid(): // the peer repeats its request, and gets the reason then
		case err != nil:
			s.logger.Warn("failed to read a snapshot", "index", src.meta.Index, "offset", offset, "error", err)
			s.send(to, snapshotFailedMessage(src.meta.Index, src.meta.Term, err.Error()))
			drop()
		default:
			s.send(to, chunkMessage(chunk))
		}
	})
}

// tick fails the offers of followers that make no progress, and releases idle sources.
func (s *snapshotSender) tick(now time.Duration) {
	if s.raw == nil {
		return
	}
	if s.wanted {
		s.wanted = false
		s.probeFollowers()
	}
	for _, id := range slices.Sorted(maps.Keys(s.offers)) {
		if now-s.offers[id].activity >= s.cfg.questions(snapshotGiveUp) {
			s.endOffer(id, raft.SnapshotFailure)
		}
	}
	if s.file != nil && !s.preparing && now-s.file.lastUse >= snapshotKeep && !s.file.needed(now) {
		s.removeCopy(s.file)
	}
	if s.stream != nil && now-s.stream.lastUse >= s.cfg.questions(snapshotGiveUp) {
		s.closeStream(func() {})
	}
}

// probeFollowers asks each follower for which raft wants a snapshot to report its commit index. Other peers may have repaired the follower's
// log since raft last heard from it. The probe needs no snapshot, for which there may be no disk space.
func (s *snapshotSender) probeFollowers() {
	if !s.leads() {
		return
	}
	s.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == s.self.Member || p.Next > s.mem.baseIndex {
			return
		}
		if m := raftmsg.EmptySnapshot(s.self.Member, id, s.term); !s.stall.withheld(m) {
			s.transmit(m)
		}
	})
}

// offered records a MsgSnap from raft.
func (s *snapshotSender) offered(m *raftpb.Message) {
	s.offers[m.GetTo()] = offer{index: m.GetSnapshot().GetMetadata().GetIndex(), activity: s.env.Clock.Now()}
	if f := s.file; f != nil && f.deadlines[m.GetTo()] == 0 { // a repeated offer is no progress
		f.progressed(m.GetTo(), 0, s.env.Clock.Now())
	}
}

// awaited returns the index of the snapshot that a follower without a usable log is waiting for, fetching or staging. It returns 0 without
// such a snapshot, or if the follower has stalled. The offer cannot tell this: it is not made while the copy is written, and it expires during staging.
func (s *snapshotSender) awaited(follower uint64, now time.Duration) uint64 {
	if s.file == nil {
		return s.copying
	}
	if deadline, offered := s.file.deadlines[follower]; offered && now >= deadline {
		return 0
	}
	return s.file.meta.Index
}

// forget drops a follower's claim to the copy.
func (s *snapshotSender) forget(follower uint64) {
	if s.file != nil {
		delete(s.file.deadlines, follower)
	}
}

// acknowledged ends an offer when the follower acknowledges its index. raft notices that by itself only while its log still continues from
// that index.
func (s *snapshotSender) acknowledged(follower, index uint64) {
	if s.file != nil && index >= s.file.meta.Index {
		s.forget(follower)
	}
	if o, ok := s.offers[follower]; ok && index >= o.index {
		s.endOffer(follower, raft.SnapshotFinish)
	}
}

// fetchFailed ends an offer when the follower reports that it could not fetch the snapshot at index.
func (s *snapshotSender) fetchFailed(follower, index uint64) {
	if o, ok := s.offers[follower]; ok && o.index == index {
		s.endOffer(follower, raft.SnapshotFailure)
	}
}

// endOffer reports the outcome of a follower's offer to raft, if there is an offer.
func (s *snapshotSender) endOffer(follower uint64, status raft.SnapshotStatus) {
	if _, ok := s.offers[follower]; ok {
		delete(s.offers, follower)
		s.raw.ReportSnapshot(follower, status)
		s.schedule()
	}
}

// peerRemoved forgets a member that has left the cluster.
func (s *snapshotSender) peerRemoved(id uint64) {
	delete(s.offers, id)
	s.forget(id)
}

func chunkMessage(c *peerpb.SnapshotChunk) *peerpb.Message {
	return &peerpb.Message{Body: &peerpb.Message_SnapshotChunk{SnapshotChunk: c}}
}

func snapshotFailedMessage(index, term uint64, reason string) *peerpb.Message {
	return &peerpb.Message{Body: &peerpb.Message_SnapshotFailed{
		SnapshotFailed: &peerpb.SnapshotFailed{Index: index, Term: term, Reason: reason},
	}}
}
