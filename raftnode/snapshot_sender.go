package raftnode

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/internal/raftmsg"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// snapshotSender serves this node's state to peers.
//
// Snapshots are pulled (docs/decisions/0002-snapshots-are-pulled.md). A MsgSnap carries no data and is only an offer. The receiver
// requests the content chunk by chunk (snapshotFetcher), so the sender repeats nothing by itself. A member without a usable state does
// not wait for an offer, but asks any peer for any snapshot from a minimum index on.
//
// The state file itself is the snapshot, so sending one needs no disk space. For each receiver, the sender flushes and pins the file, and
// reads the chunks from that pin (snapshot_stream.go). raft's MsgSnap only names the follower: the offer describes the follower's stream.
//
// Invariants:
//
//   - Each peer has at most one stream.
//   - The state file is not closed or replaced while a stream pins it; see stateStore.afterReaders.
//   - raft learns the outcome of every MsgSnap, because it sends the follower nothing else until then. An offer expires whatever the
//     follower does, and raft then repeats it. The repetition describes the same stream, so it does not disturb a slow transfer.
//   - While a follower makes progress, its stream stays open, and the log is kept from the stream's index on (awaited).
//   - A state that is known to have diverged is never served.
type snapshotSender struct {
	*replica
	host       interface{ canPinState() bool }
	state      *stateStore
	lane       env.Lane
	lost       *stateLoss
	leadership interface{ withheld(*raftpb.Message) bool }

	streams map[uint64]*snapshotStream // by receiver
	pinning []*snapshotStream          // those, and the closed streams whose pins are not released yet
	opened  uint64                     // the number of streams so far

	offers map[uint64]offer // by follower
	failed map[uint64]bool  // the followers whose last fetch has failed
}

// offer is a MsgSnap whose outcome raft is waiting for.
type offer struct {
	term    uint64
	index   uint64 // a follower that has this entry needs no snapshot
	expires time.Duration
}

// offer takes a MsgSnap from raft, and offers the follower a stream from which the log continues.
func (s *snapshotSender) offer(m *raftpb.Message) {
	to := m.GetTo()
	s.offers[to] = offer{
		term: m.GetTerm(), index: m.GetSnapshot().GetMetadata().GetIndex(), expires: s.env.Clock.Now() + snapshotRetry,
	}
	st := s.streams[to]
	// A follower's raft ignores a snapshot in which the follower is not a member yet.
	if st != nil && st.ready && st.meta.Index >= max(s.core.Base().Index, addedAt(s.view.Roster, to)) {
		s.sendOffer(st)
		return
	}
	// Other peers may have repaired the follower's log since raft last heard from it. This probe makes it report its commit index, even if
	// the flush for the stream finds the disk full.
	s.sendUnlessStalled(raftmsg.EmptySnapshot(s.self.Member, to, m.GetTerm()))
	if st == nil || st.ready {
		s.openStream(to)
	}
}

// addedAt returns the index at which a member was added, or 0.
func addedAt(r *apply.Roster, member uint64) uint64 {
	seat, _ := r.Seat(member)
	return seat.Since
}

// sendOffer describes a stream to its receiver, if raft has asked for that.
func (s *snapshotSender) sendOffer(st *snapshotStream) {
	o, ok := s.offers[st.to]
	if !ok || o.term != s.term {
		return
	}
	o.expires = s.env.Clock.Now() + s.cfg.questions(snapshotGiveUp)
	s.offers[st.to] = o
	m := raftmsg.EmptySnapshot(s.self.Member, st.to, o.term)
	m.Snapshot = &raftpb.Snapshot{
		Data:     []byte{},
		Metadata: &raftpb.SnapshotMetadata{Index: &st.meta.Index, Term: &st.meta.Term, ConfState: st.meta.ConfState},
	}
	s.sendUnlessStalled(m)
}

func (s *snapshotSender) sendUnlessStalled(m *raftpb.Message) {
	if !s.leadership.withheld(m) {
		s.transmit(m)
	}
}

// serve responds to a request for one chunk. A request with term 0 accepts any snapshot from its index on.
func (s *snapshotSender) serve(from uint64, q *peerpb.SnapshotFetch) {
	st, anySnapshot := s.streams[from], q.GetTerm() == 0
	switch {
	case !s.core.Running():
	case s.lost.check > 0:
		s.send(from, snapshotFailedMessage(q.GetIndex(), q.GetTerm(), q.GetStream(), "the history of this member has diverged"))
	case anySnapshot && s.applied < q.GetIndex():
		s.send(from, snapshotFailedMessage(0, 0, 0, fmt.Sprintf("the peer has applied entries only up to index %d", s.applied)))
	case anySnapshot:
		s.serveAny(from, q.GetIndex())
	case st == nil || !st.continues(q):
		s.send(from, snapshotFailedMessage(q.GetIndex(), q.GetTerm(), q.GetStream(), "the snapshot is no longer available"))
	default:
		s.sendChunk(st, q.GetOffset())
	}
}

// serveAny starts the transfer to a member without a state.
func (s *snapshotSender) serveAny(member, minIndex uint64) {
	st := s.streams[member]
	if st == nil || st.ready && st.meta.Index < minIndex {
		if st = s.openStream(member); st == nil {
			return
		}
	}
	st.requested = true
	// An empty chunk tells the member to wait for this sender: the flush, or the first chunk on a slow link, may take long. If the flush
	// hangs, the member had better ask another peer.
	if st.ready || s.env.Clock.Now()-st.progressAt < restorePatience {
		s.send(member, chunkMessage(&peerpb.SnapshotChunk{}))
	}
	if st.ready {
		s.sendChunk(st, 0)
	}
}

// sendChunk reads a chunk on the snap lane, and sends it if the stream is still open then.
func (s *snapshotSender) sendChunk(st *snapshotStream, offset uint64) {
	st.progressed(offset+uint64(s.cfg.ChunkBytes), s.env.Clock.Now())
	var chunk *peerpb.SnapshotChunk
	s.do(s.lane, func() (err error) {
		chunk, err = st.readChunk(int64(offset), s.cfg.ChunkBytes)
		return err
	}, func(err error) {
		switch {
		case s.streams[st.to] != st: // the peer repeats its request, and gets the reason then
		case err != nil:
			s.logger.Warn("failed to read a snapshot", "index", st.meta.Index, "offset", offset, "error", err)
			s.send(st.to, snapshotFailedMessage(st.meta.Index, st.meta.Term, 0, err.Error()))
			s.closeStream(st.to)
		default:
			s.send(st.to, chunkMessage(chunk))
		}
	})
}

// tick lets raft repeat old offers, and closes the streams of receivers that make no progress.
func (s *snapshotSender) tick(now time.Duration) {
	for _, id := range slices.Sorted(maps.Keys(s.offers)) {
		if now >= s.offers[id].expires {
			s.endOffer(id, raft.SnapshotFailure)
		}
	}
	s.closeStreams(func(st *snapshotStream) bool { return st.ready && now-st.progressAt >= s.cfg.questions(st.timeout()) })
}

// awaited returns the index of the snapshot that a follower without a usable log is waiting for, fetching or staging, or 0.
func (s *snapshotSender) awaited(follower uint64) uint64 {
	switch st := s.streams[follower]; {
	case st == nil:
		return 0
	case !st.ready:
		return s.core.Base().Index
	default:
		return st.meta.Index
	}
}

// acknowledged ends an offer and its stream when the follower no longer needs them.
func (s *snapshotSender) acknowledged(follower, index uint64) {
	if st := s.streams[follower]; st != nil && st.ready && !st.requested && index >= st.meta.Index {
		s.closeStream(follower)
	}
	if o, ok := s.offers[follower]; ok && index >= o.index {
		delete(s.failed, follower)
		s.endOffer(follower, raft.SnapshotFinish)
	}
}

// fetchFailed handles a follower's report that it could not fetch the snapshot at index. After one failure the next offer follows at once.
// A repeated failure, such as a full disk, has to wait for the offer to expire.
func (s *snapshotSender) fetchFailed(follower, index, stream uint64) {
	if st := s.streams[follower]; st != nil {
		if !st.ready || st.meta.Index != index || stream != 0 && stream != st.id {
			return // the report is about an earlier stream
		}
		s.closeStream(follower)
	}
	if !s.failed[follower] {
		s.endOffer(follower, raft.SnapshotFailure)
	}
	s.failed[follower] = true
}

// retryFailed ends the wait after a follower's repeated failure, because its disk has space again.
func (s *snapshotSender) retryFailed(follower uint64) {
	if s.failed[follower] && s.streams[follower] == nil {
		s.endOffer(follower, raft.SnapshotFailure)
	}
}

// endOffer reports the outcome of a follower's offer to raft, if there is an offer.
func (s *snapshotSender) endOffer(follower uint64, status raft.SnapshotStatus) {
	if _, ok := s.offers[follower]; ok {
		delete(s.offers, follower)
		s.core.ReportSnapshot(follower, status)
		s.schedule()
	}
}

// forget ends the transfer to a member that has restarted or has left the cluster.
func (s *snapshotSender) forget(member uint64) {
	delete(s.failed, member)
	s.closeStream(member)
	s.endOffer(member, raft.SnapshotFailure)
}

func chunkMessage(c *peerpb.SnapshotChunk) *peerpb.Message {
	return &peerpb.Message{Body: &peerpb.Message_SnapshotChunk{SnapshotChunk: c}}
}

func snapshotFailedMessage(index, term, stream uint64, reason string) *peerpb.Message {
	return &peerpb.Message{Body: &peerpb.Message_SnapshotFailed{
		SnapshotFailed: &peerpb.SnapshotFailed{Index: index, Term: term, Stream: stream, Reason: reason},
	}}
}
