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

// snapshotSource is a snapshot from which the snapshotSender reads chunks.
type snapshotSource struct {
	meta    snap.Meta
	content snapshotContent // belongs to the snap lane
	lastUse time.Duration
}

type snapshotContent interface {
	io.ReaderAt
	Size() int64
}

// snapshotCopy is a source that is a finished file in snap/.
type snapshotCopy struct {
	snapshotSource
	reader *snap.Reader
	// deadlines has, for each follower that was offered this copy and has not installed it, the time by which it must make progress.
	deadlines map[uint64]time.Duration
}

// needed reports whether a follower is still fetching or staging the copy.
func (c *snapshotCopy) needed(now time.Duration) bool {
	return slices.ContainsFunc(slices.Sorted(maps.Values(c.deadlines)), func(deadline time.Duration) bool { return now < deadline })
}

// progressed extends a follower's deadline after it has requested the chunk that ends at end. After the last chunk the follower is
// silent while it verifies the whole state.
func (c *snapshotCopy) progressed(follower, end uint64, now time.Duration) {
	c.deadlines[follower] = now + snapshotKeep
	if size := c.content.Size(); end >= uint64(size) {
		c.deadlines[follower] += time.Duration(size/slowCopy) * time.Second
	}
}

// snapshotStream is a source that reads the pinned state file. As with an [Export], bbolt cannot reuse pages meanwhile, but the file grows by
// less than a copy would take. The stream is aborted when the state file has to be closed or remapped.
type snapshotStream struct {
	snapshotSource
	to  uint64
	pin *backend.Pin // belongs to the snap lane
}

// satisfies reports whether this is a snapshot that q asks for.
func (src *snapshotSource) satisfies(q *peerpb.SnapshotFetch) bool {
	if q.GetTerm() == 0 {
		return src.meta.Index >= q.GetIndex()
	}
	return src.meta.Index == q.GetIndex() && src.meta.Term == q.GetTerm()
}

// readChunk runs on the snap lane.
func (src *snapshotSource) readChunk(offset int64, limit int) (*peerpb.SnapshotChunk, error) {
	size := src.content.Size()
	if offset < 0 || offset > size {
		return nil, fmt.Errorf("offset %d in a snapshot of %d bytes", offset, size)
	}
	data := *buffers.Pool.Get(int(min(int64(limit), size-offset))) // the transport returns it to the pool
	if n, err := src.content.ReadAt(data, offset); n < len(data) || err != nil && err != io.EOF {
		return nil, err
	}
	return &peerpb.SnapshotChunk{
		Index: src.meta.Index, Term: src.meta.Term, ConfState: src.meta.ConfState,
		Offset: uint64(offset), Total: uint64(size), Data: data, Crc: crc32.Checksum(data, castagnoli),
	}, nil
}

// prepare flushes and pins the current state, unless another source is being prepared. pinned must lead to a call of prepared.
func (s *snapshotSender) prepare(forStream bool, pinned func(*backend.Pin, snap.Meta)) {
	if s.preparing || !s.host.canPinState() {
		return
	}
	s.preparing, s.readyBy = true, s.env.Clock.Now()+restorePatience
	s.host.pinState(forStream, func(pin *backend.Pin, meta snap.Meta, err error) {
		if !s.stopped && err == nil {
			pinned(pin, meta)
			return
		}
		s.prepared()
		if pin != nil {
			pin.Close()
		}
		if errors.Is(err, env.ErrNoSpace) && !s.stopped {
			s.logger.Warn("failed to create a snapshot", "error", err)
		}
	})
}

// prepared ends the preparation of a source, whether or not it succeeded.
func (s *snapshotSender) prepared() {
	s.preparing, s.copying = false, 0
	clear(s.waiting)
	if f := s.postponed; f != nil {
		s.postponed = nil
		f()
	}
}

// postpone reports whether a source is being prepared, and in that case calls retry when the preparation has ended.
func (s *snapshotSender) postpone(retry func()) bool {
	if s.preparing {
		s.postponed = retry
	}
	return s.preparing
}

// makeCopy replaces the copy with one of the current state. The snap lane writes it while the node keeps applying.
func (s *snapshotSender) makeCopy() {
	s.prepare(false, func(pin *backend.Pin, meta snap.Meta) {
		var reader *snap.Reader
		start := s.env.Clock.Now()
		s.readyBy = start + restorePatience + time.Duration(pin.Size()/slowCopy)*time.Second
		old := s.file
		s.file, s.copying = nil, meta.Index
		s.lane.Do(func() (err error) {
			reader, err = s.writeCopy(old, meta, pin)
			return err
		}, func(err error) {
			defer s.prepared()
			if err != nil { // this delays a follower, but does not affect the node's own files
				s.logger.Warn("failed to create a snapshot", "index", meta.Index, "error", err)
				return
			}
			now := s.env.Clock.Now()
			s.file = &snapshotCopy{
				snapshotSource: snapshotSource{meta: meta, content: reader, lastUse: now},
				reader:         reader, deadlines: map[uint64]time.Duration{},
			}
			observe(s.cfg.Observe.Snapshot, now-start)
			s.logger.Info("snapshot created", "index", meta.Index, "term", meta.Term, "bytes", reader.Size(), "elapsed", now-start)
			if s.lost.check > 0 {
				s.removeCopy(s.file)
			}
			s.serveWaiting()
			s.schedule()
		})
	})
}

// writeCopy runs on the snap lane. It deletes the old copy first, so that the disk never holds two.
func (s *snapshotSender) writeCopy(old *snapshotCopy, m snap.Meta, pin *backend.Pin) (*snap.Reader, error) {
	defer pin.Close()
	if old != nil {
		if err := old.delete(s.env.FS); err != nil {
			return nil, err
		}
	}
	w, err := snap.Create(s.env.FS, snapDir, m, pin.Size())
	if err != nil {
		return nil, err
	}
	if _, err := pin.WriteTo(w); err != nil {
		return nil, errors.Join(fmt.Errorf("copy state at index %d: %w", m.Index, err), w.Abort())
	}
	if err := w.Finish(); err != nil {
		return nil, err
	}
	return snap.Open(s.env.FS, snapDir, m.Index, m.Term)
}

// delete runs on the snap lane.
func (c *snapshotCopy) delete(f env.FS) error {
	if err := c.reader.Close(); err != nil {
		return err
	}
	return snap.Remove(f, snapDir, c.meta.Index, c.meta.Term)
}

// removeCopy deletes c if it is still the current copy.
func (s *snapshotSender) removeCopy(c *snapshotCopy) {
	if c == nil || s.file != c {
		return
	}
	s.file = nil
	s.lane.Do(func() error { return c.delete(s.env.FS) }, func(err error) {
		if err != nil {
			s.logger.Warn("failed to remove a snapshot", "index", c.meta.Index, "error", err)
		}
	})
}

// stateDiverged deletes the copy of a state that has turned out to differ from the majority's.
func (s *snapshotSender) stateDiverged() { s.removeCopy(s.file) }

// openStream pins the current state for one member.
func (s *snapshotSender) openStream(to uint64) {
	s.prepare(true, func(pin *backend.Pin, m snap.Meta) {
		defer s.prepared()
		content, err := snap.Send(m, pin, pin.Size(), int64(fetchWindow*s.cfg.ChunkBytes))
		if err != nil {
			pin.Close()
			s.logger.Warn("failed to create a snapshot", "index", m.Index, "error", err)
			return
		}
		s.stream = &snapshotStream{snapshotSource: snapshotSource{meta: m, content: content}, to: to, pin: pin}
		s.serveWaiting()
	})
}

func (s *snapshotSender) streaming() bool { return s.stream != nil }

// streamPinned reports whether the current stream, or an earlier one, still pins the state file.
func (s *snapshotSender) streamPinned() bool { return s.stream != nil || len(s.closing) > 0 }

// abortStream closes the stream before its member has everything. The member gets a copy when it asks again.
func (s *snapshotSender) abortStream() {
	if s.stream != nil {
		s.needsCopy = s.stream.to
		s.closeStream(func() {})
	}
}

// closeStream releases the stream's pin, if there is a stream, and then calls done.
func (s *snapshotSender) closeStream(done func()) {
	if s.stream == nil {
		done()
		return
	}
	pin := s.stream.pin
	s.stream = nil
	s.closing = append(s.closing, pin)
	s.lane.Do(func() error {
		pin.Close()
		return nil
	}, func(error) {
		s.closing = s.closing[1:]
		done()
	})
}

// discard drops the sources at index, and reports whether there were any.
func (s *snapshotSender) discard(index uint64) bool {
	copied, streamed := s.file != nil && s.file.meta.Index == index, s.stream != nil && s.stream.meta.Index == index
	if copied {
		s.removeCopy(s.file)
	}
	if streamed {
		s.abortStream()
	}
	return copied || streamed
}

// close runs on the snap lane when the node stops.
func (s *snapshotSender) close() error {
	if s.file == nil {
		return nil
	}
	return s.file.reader.Close()
}

// abandon releases the pins that the snap lane will not release any more; see [Node.Abandon].
func (s *snapshotSender) abandon() {
	for _, pin := range s.closing {
		pin.Close()
	}
}
