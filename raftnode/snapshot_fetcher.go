package raftnode

import (
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/internal/raftmsg"
	"github.com/quorumkv/quorumkv/storage/snap"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// fetchWindow is how many chunks may be requested and not yet stored.
const fetchWindow = 8

// maxFetchBackoff keeps the retry interval below chunkTimeout.
const maxFetchBackoff = 4

// snapshotFetcher pulls a snapshot from a peer's snapshotSender, and builds a complete state beside the current one.
//
// A fetch has one of two causes. Either the leader has sent an offer, a MsgSnap without data, because the follower needs compacted entries.
// Or this node has no usable state, or has lost entries that its peers have compacted, and asks a peer for any recent snapshot.
//
// A fetch goes through these steps:
//
//  1. Request chunks in a sliding window, so that neither the network nor the disks wait for each other. The receiver sets the pace, and
//     requests a lost chunk again. A chunk that is only slow looks the same, and duplicates would fill its link, so the retries back off.
//  2. On the snap lane, verify each chunk and write it to a new version of the state file (snapshot_stage.go).
//  3. Open that file and read all of its rows. The snapshot is now staged: complete and verified, but not in use.
//  4. Hand it to the node, which installs it (install.go). For an offer, raft only now gets the MsgSnap, and may still ignore it.
//
// Invariants:
//
//   - raft never sees an offer whose content is not staged. So a slow transfer blocks neither votes nor appends, and an installation cannot
//     fail for lack of data.
//   - Only one fetch runs at a time, and none starts while a snapshot is staged.
//   - Every staged snapshot is either installed or discarded.
type snapshotFetcher struct {
	*replica
	host fetcherHost
	lane env.Lane

	current *fetch  // nil if no fetch is running
	staged  *staged // nil if no snapshot is staged

	// The chunks that a canceled fetch has requested may still fill a slow link, so the next fetch keeps its backoff.
	backoff    int
	canceledAt time.Duration
	// These chunks must not bind the next fetch to a stream that the leader of a term has closed.
	closedTerm, closedStream uint64

	silentTerm uint64 // whose leader has let a fetch time out, and has sent no chunk since
}

// fetcherHost is what the snapshotFetcher needs from the node.
type fetcherHost interface {
	// For an offer.
	stepOffer(*raftpb.Message)

	// For a snapshot that this node has requested.
	minSnapshotIndex() uint64
	installRequested(from uint64)
	restoreFromNext(failed uint64)

	// For both.
	checkStaged(*staged) error
}

// fetch is the transfer of one snapshot.
type fetch struct {
	from  uint64
	offer *raftpb.Message // nil if this node has requested the snapshot
	meta  snap.Meta       // without an offer, the index is 0 until the first chunk arrives

	// How many bytes of the snapshot are on disk, have arrived, and have been requested, and how many it has.
	stored, received, requested, total uint64

	stream  uint64 // the sender's stream, from the first chunk on
	writing int    // chunks that are queued on the snap lane
	staging bool   // all chunks are stored, and the snap lane is opening the state

	accepted    bool // the sender has offered the snapshot or has responded, and no message to it was lost since
	backoff     int  // the retry interval is doubled that many times
	lastRequest time.Duration
	lastHeard   time.Duration // when a chunk last arrived or was stored, even a duplicate
	retryDelay  time.Duration // what the backoff added to the retry interval when that chunk arrived

	sink snapshotSink // belongs to the snap lane
}

func (f *fetch) retryInterval() time.Duration { return snapshotRetry << f.backoff }

// idle reports whether no snapshot is being fetched or is staged.
func (s *snapshotFetcher) idle() bool { return s.current == nil && s.staged == nil }

// expectsChunks reports whether a fetch is running that may be merely slow. The leader waits for such a follower, so a leader that has
// already let one fetch time out must not get that benefit again.
func (s *snapshotFetcher) expectsChunks() bool { return s.current != nil && s.silentTerm != s.term }

// offered handles a MsgSnap from the leader.
func (s *snapshotFetcher) offered(m *raftpb.Message) {
	meta := m.GetSnapshot().GetMetadata()
	s.reportPosition(m)
	if meta.GetIndex() <= s.applied {
		return
	}
	switch f := s.current; {
	case f == nil || f.staging:
	case f.offer == nil:
		s.cancel("superseded by a snapshot offered by the leader")
	case f.offer.GetTerm() < m.GetTerm(): // raft would reject the old offer, and its sender may be gone
		s.cancel("superseded by a snapshot offered in a later term")
	case f.offer.GetTerm() == m.GetTerm() && f.meta.Index < meta.GetIndex(): // the leader has closed the old stream
		s.cancel("superseded by a newer snapshot")
	}
	if !s.idle() {
		return // raft repeats the offer
	}
	s.start(&fetch{
		from: m.GetFrom(), offer: m, accepted: true,
		meta: snap.Meta{Index: meta.GetIndex(), Term: meta.GetTerm(), ConfState: meta.GetConfState()},
	})
}

// reportPosition makes raft respond to an offer with this node's commit index. The leader may only know where the node was before other peers
// repaired its log or its state. If the leader's log continues from there, it sends entries, which take less time and disk space.
func (s *snapshotFetcher) reportPosition(offer *raftpb.Message) {
	_ = s.core.Step(raftmsg.EmptySnapshot(offer.GetFrom(), offer.GetTo(), offer.GetTerm()))
	s.schedule()
}

// request asks a peer for any snapshot from minSnapshotIndex on.
func (s *snapshotFetcher) request(peer uint64) { s.start(&fetch{from: peer}) }

// requestLater is like request, but waits for the retry interval. Peers that cannot help, or a full disk here, must not cause a busy loop.
func (s *snapshotFetcher) requestLater(peer uint64) {
	now := s.env.Clock.Now()
	s.current = &fetch{from: peer, lastRequest: now, lastHeard: now}
}

func (s *snapshotFetcher) start(f *fetch) {
	f.lastHeard = s.env.Clock.Now()
	if f.accepted && f.lastHeard-s.canceledAt < chunkTimeout {
		f.backoff = s.backoff
	}
	s.current = f
	s.logger.Info("fetching a snapshot", "from", s.nameOf(f.from), "from-id", hex(f.from), "index", f.meta.Index)
	s.restartWindow(f)
}

// restartWindow requests only the next chunk: the first one, or one that was lost.
func (s *snapshotFetcher) restartWindow(f *fetch) {
	f.requested = f.received
	s.requestChunk(f, f.received)
}

// fillWindow requests further chunks. The sender chooses the chunk size, so size is taken from a chunk that has arrived.
func (s *snapshotFetcher) fillWindow(f *fetch, size uint64) {
	for f.requested = max(f.requested, f.received); f.requested < min(f.total, f.stored+fetchWindow*size); f.requested += size {
		s.requestChunk(f, f.requested)
	}
}

func (s *snapshotFetcher) requestChunk(f *fetch, offset uint64) {
	f.lastRequest = s.env.Clock.Now()
	q := &peerpb.SnapshotFetch{Index: f.meta.Index, Term: f.meta.Term, Stream: f.stream, Offset: offset}
	if f.meta.Index == 0 {
		q.Index = s.host.minSnapshotIndex()
	}
	s.send(f.from, &peerpb.Message{Body: &peerpb.Message_SnapshotFetch{SnapshotFetch: q}})
}

// receiveChunk passes the next chunk to the snap lane. It drops chunks that are late, duplicated, out of order, corrupt or empty.
func (s *snapshotFetcher) receiveChunk(from uint64, c *peerpb.SnapshotChunk) {
	f := s.current
	if f == nil || from != f.from {
		return
	}
	if f.accepted && len(c.GetData()) == 0 {
		return // a sender whose disk hangs still responds to each retry with an empty chunk
	}
	s.silentTerm = 0
	now := s.env.Clock.Now()
	silence := now - f.lastHeard
	f.accepted, f.lastHeard, f.retryDelay = true, now, f.retryInterval()-snapshotRetry
	switch {
	case f.staging || c.GetOffset() != f.received || f.received > 0 && c.GetStream() != f.stream,
		f.offer != nil && f.offer.GetTerm() == s.closedTerm && c.GetStream() == s.closedStream,
		f.meta.Index != 0 && (c.GetIndex() != f.meta.Index || c.GetTerm() != f.meta.Term),
		len(c.GetData()) == 0 || crc32.Checksum(c.GetData(), castagnoli) != c.GetCrc():
		return
	case f.meta.Index == 0:
		f.meta = snap.Meta{Index: c.GetIndex(), Term: c.GetTerm(), ConfState: c.GetConfState()}
	}
	size := uint64(len(c.GetData()))
	if f.backoff > 0 && f.received > 0 && silence < f.retryInterval()/fetchWindow {
		f.backoff--
	}
	f.stream, f.total = c.GetStream(), c.GetTotal()
	f.received += size
	f.writing++
	s.fillWindow(f, size)
	s.do(s.lane, func() error { return s.storeChunk(f, c) }, func(err error) {
		f.writing--
		if s.current != f {
			return
		}
		if err != nil {
			s.fail(fmt.Sprintf("write chunk at offset %d: %v", c.GetOffset(), err))
			return
		}
		f.lastHeard = s.env.Clock.Now()
		f.stored += size
		s.fillWindow(f, size)
		if f.received == f.total && f.writing == 0 {
			s.finish(f)
		}
	})
}

// finish stages a snapshot whose chunks are all stored, and hands it to the node.
func (s *snapshotFetcher) finish(f *fetch) {
	f.staging = true
	var st *staged
	s.do(s.lane, func() (err error) {
		st, err = s.stageFetched(f)
		return err
	}, func(err error) {
		f.staging = false
		if errors.Is(err, snap.ErrDamaged) {
			s.failCorrupt(err)
			return
		}
		if err != nil {
			s.fail(err.Error())
			return
		}
		s.staged, st.requested = st, f.offer == nil
		if err := s.host.checkStaged(st); err != nil {
			s.discardStaged(func() {})
			s.fail(err.Error())
			return
		}
		s.current = nil
		s.logger.Info("snapshot received", "from", s.nameOf(f.from), "from-id", hex(f.from), "index", f.meta.Index, "bytes", f.total)
		if f.offer == nil {
			s.host.installRequested(f.from)
			return
		}
		s.host.stepOffer(f.offer)
	})
}

// tick requests a lost chunk again, and ends a fetch that makes no progress or that the log has overtaken.
func (s *snapshotFetcher) tick(now time.Duration) {
	f := s.current
	switch {
	case f == nil || f.staging:
	case f.offer != nil && f.meta.Index <= s.applied:
		s.cancel("already caught up from the leader's log")
	case f.writing > 0:
	case now-f.lastHeard >= s.cfg.questions(f.timeout()):
		s.silentTerm = f.offer.GetTerm()
		s.fail("no response")
	case now-max(f.lastRequest, f.lastHeard) >= f.retryInterval():
		if f.accepted {
			f.backoff = min(f.backoff+1, maxFetchBackoff)
		}
		s.restartWindow(f)
	}
}

// timeout returns how long the sender may be silent.
func (f *fetch) timeout() time.Duration {
	switch {
	case f.accepted:
		return chunkTimeout + f.retryDelay // a lost chunk is not requested again before that
	case f.offer == nil && f.received == 0:
		return restorePatience // any other peer will do
	}
	return snapshotGiveUp
}

// peerUnreachable notes that messages to a peer are lost. If it is the sender, its silence is no longer explained by a slow link.
func (s *snapshotFetcher) peerUnreachable(id uint64) {
	if f := s.current; f != nil && f.from == id {
		f.accepted, f.backoff = false, 0
	}
}

// senderFailed reports whether m is about the current fetch, and ends that fetch unless m names an earlier stream.
func (s *snapshotFetcher) senderFailed(from uint64, m *peerpb.SnapshotFailed) bool {
	f := s.current
	if f == nil || f.from != from || f.meta.Index != m.GetIndex() || f.staging {
		return false
	}
	if m.GetStream() != 0 {
		s.closedTerm, s.closedStream = f.offer.GetTerm(), m.GetStream()
	}
	if m.GetStream() == 0 || m.GetStream() == f.stream {
		s.fail(m.GetReason())
	}
	return true
}

// fail ends the fetch and arranges for another attempt: the leader repeats its offer, or the node asks the next peer.
func (s *snapshotFetcher) fail(reason string) {
	f := s.current
	s.cancel(reason)
	if f.offer != nil {
		s.send(f.from, snapshotFailedMessage(f.meta.Index, f.meta.Term, f.stream, reason))
		return
	}
	s.host.restoreFromNext(f.from)
}

// failCorrupt is like fail, for a snapshot that arrived intact but has corrupt content. It always tells the sender, which may not know that
// its state file is corrupt.
func (s *snapshotFetcher) failCorrupt(err error) {
	f := s.current
	m := snapshotFailedMessage(f.meta.Index, f.meta.Term, f.stream, err.Error())
	m.GetSnapshotFailed().Damaged = true
	s.cancel(err.Error())
	s.send(f.from, m)
	if f.offer == nil {
		s.host.restoreFromNext(f.from)
	}
}

// cancel ends the fetch and deletes its partial files.
func (s *snapshotFetcher) cancel(reason string) {
	f := s.current
	s.current, s.backoff, s.canceledAt = nil, f.backoff, s.env.Clock.Now()
	s.logger.Warn("failed to receive a snapshot", "from", s.nameOf(f.from), "from-id", hex(f.from), "index", f.meta.Index, "reason", reason)
	s.lane.Do(f.sink.discard, func(err error) {
		if err != nil {
			s.logger.Warn("failed to remove a partial snapshot", "index", f.meta.Index, "error", err)
		}
	})
}
