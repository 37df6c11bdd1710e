package raftnode

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/buffers"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/snap"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// snapshotStream reads the pinned state file for one receiver. As with an [Export], bbolt cannot reuse pages meanwhile, so the file grows
// under writes. A stream is aborted only if the file has to be closed or remapped, or if a commit finds the disk full.
type snapshotStream struct {
	id        uint64 // two streams at the same index can have different bytes
	to        uint64
	requested bool // the receiver has asked for a snapshot without an offer

	// The apply lane sets these fields before ready is set. From then on, content and pin belong to the snap lane.
	meta    snap.Meta
	size    int64
	content *snap.Sending
	pin     *backend.Pin
	ready   bool

	reached    uint64        // the end of the furthest chunk that was requested
	progressAt time.Duration // when the stream was opened or became ready, or when reached last grew
	slowest    time.Duration // the longest time that reached took to grow
}

// continues reports whether q asks for a chunk of this stream. The first request for an offer names no stream.
func (st *snapshotStream) continues(q *peerpb.SnapshotFetch) bool {
	return st.ready && st.meta.Index == q.GetIndex() && st.meta.Term == q.GetTerm() && (q.GetStream() == 0 || q.GetStream() == st.id)
}

// progressed records a request for the chunk that ends at end.
func (st *snapshotStream) progressed(end uint64, now time.Duration) {
	if end <= st.reached {
		return
	}
	if st.reached > 0 {
		st.slowest = max(st.slowest, now-st.progressAt)
	}
	st.reached, st.progressAt = end, now
}

// timeout returns how long the receiver may request nothing new. A window of chunks and a window of duplicates may be in transit. After the
// last chunk, the receiver verifies the whole state.
func (st *snapshotStream) timeout() time.Duration {
	d := chunkTimeout + 2*fetchWindow*min(st.slowest, chunkTimeout)
	if st.reached >= uint64(st.size) {
		d += time.Duration(st.size/slowStaging) * time.Second
	}
	return d
}

// readChunk runs on the snap lane.
func (st *snapshotStream) readChunk(offset int64, limit int) (*peerpb.SnapshotChunk, error) {
	if offset < 0 || offset > st.size {
		return nil, fmt.Errorf("offset %d in a snapshot of %d bytes", offset, st.size)
	}
	data := *buffers.Pool.Get(int(min(int64(limit), st.size-offset))) // the transport returns it to the pool
	if n, err := st.content.ReadAt(data, offset); n < len(data) || err != nil && err != io.EOF {
		return nil, err
	}
	if offset+int64(len(data)) == st.size {
		st.unpin() // content has buffered the chunks that the receiver may still request
	}
	return &peerpb.SnapshotChunk{
		Index: st.meta.Index, Term: st.meta.Term, ConfState: st.meta.ConfState, Stream: st.id,
		Offset: uint64(offset), Total: uint64(st.size), Data: data, Crc: crc32.Checksum(data, castagnoli),
	}, nil
}

func (st *snapshotStream) unpin() {
	if st.pin != nil {
		st.pin.Close()
	}
}

// openStream replaces a member's stream with one of the current state. It returns nil if the state cannot be pinned now.
func (s *snapshotSender) openStream(to uint64) *snapshotStream {
	s.closeStream(to)
	if !s.host.canPinState() {
		return nil
	}
	s.opened++
	st := &snapshotStream{id: s.self.Epoch<<32 + s.opened, to: to, progressAt: s.env.Clock.Now()}
	s.streams[to], s.pinning = st, append(s.pinning, st)
	s.state.pin(func(pin *backend.Pin, meta snap.Meta) (err error) {
		st.pin, st.meta = pin, meta
		if st.content, err = snap.Send(meta, pin, pin.Size(), int64(fetchWindow*s.cfg.ChunkBytes)); err == nil {
			st.size = st.content.Size()
		}
		return err
	}, func(err error) { s.prepared(st, err) })
	return st
}

// prepared starts the transfer after the flush for a stream has ended.
func (s *snapshotSender) prepared(st *snapshotStream, err error) {
	if s.streams[st.to] == st && err != nil {
		delete(s.streams, st.to)
		if !errors.Is(err, env.ErrNoSpace) { // the flush has logged that
			s.logger.Warn("failed to create a snapshot", "error", err)
		}
		if st.requested {
			s.send(st.to, snapshotFailedMessage(0, 0, 0, err.Error()))
		}
	}
	if s.streams[st.to] != st {
		st.unpin()
		s.released(st)
		return
	}
	now := s.env.Clock.Now()
	observe(s.cfg.Observe.Snapshot, now-st.progressAt)
	s.logger.Info("sending a snapshot", "to", s.nameOf(st.to), "index", st.meta.Index, "term", st.meta.Term, "bytes", st.size)
	st.ready, st.progressAt = true, now
	s.sendOffer(st)
	if st.requested {
		s.sendChunk(st, 0)
	}
}

// closeStream closes a member's stream, if it has one. The pin is released later: on the snap lane, or by prepared.
func (s *snapshotSender) closeStream(to uint64) {
	st := s.streams[to]
	delete(s.streams, to)
	if st != nil && st.ready {
		s.lane.Do(func() error {
			st.unpin()
			return nil
		}, func(error) { s.released(st) })
	}
}

func (s *snapshotSender) released(st *snapshotStream) {
	s.pinning = slices.DeleteFunc(s.pinning, func(other *snapshotStream) bool { return other == st })
}

// closeStreams closes the streams that match, and reports whether there were any.
func (s *snapshotSender) closeStreams(matches func(*snapshotStream) bool) (closed bool) {
	for _, id := range slices.Sorted(maps.Keys(s.streams)) {
		if matches(s.streams[id]) {
			s.closeStream(id)
			closed = true
		}
	}
	return closed
}

// abortStreams closes all streams. Their receivers start again.
func (s *snapshotSender) abortStreams() { s.closeStreams(func(*snapshotStream) bool { return true }) }

// awaitPins calls done when the snap lane has finished its queued jobs, which release the pins of the closed streams.
func (s *snapshotSender) awaitPins(done func(error)) { s.lane.Do(barrier, done) }

// discard closes the streams at index, and reports whether there were any.
func (s *snapshotSender) discard(index uint64) bool {
	return s.closeStreams(func(st *snapshotStream) bool { return st.ready && st.meta.Index == index })
}

// pinsState reports whether a stream, open or closed, may still pin the state file.
func (s *snapshotSender) pinsState() bool {
	return slices.ContainsFunc(s.pinning, func(st *snapshotStream) bool { return st.ready })
}

// blocksRemap reports whether a commit to a state file of that size may be waiting for a stream.
func (s *snapshotSender) blocksRemap(size int64) bool {
	return slices.ContainsFunc(s.pinning, func(st *snapshotStream) bool { return st.ready && st.pin.Mapping().Outgrown(size) })
}

// abandon releases the pins that the lanes will not release any more; see [Node.Abandon].
func (s *snapshotSender) abandon() {
	for _, st := range s.pinning {
		st.unpin()
	}
}
