package kubeload

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/test/bench/h2"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum is 0 for a missing value.
func checksum(value []byte) uint32 { return crc32.Checksum(value, castagnoli) }

// digest identifies the watch event of a write by its key, its type and the checksums of its new and previous value. It is never 0.
func digest(key []byte, deleted bool, sum, previous uint32) uint32 {
	var b [9]byte
	binary.BigEndian.PutUint32(b[0:], sum)
	binary.BigEndian.PutUint32(b[4:], previous)
	if deleted {
		b[8] = 1
	}
	return crc32.Update(checksum(key), castagnoli, b[:]) | 1
}

// digests has one digest for each revision since the watches began, and 0 for a revision without an event.
type digests []uint32

func (d *digests) set(i int64, digest uint32) {
	for int64(len(*d)) <= i {
		*d = append(*d, 0)
	}
	(*d)[i] = digest
}

func (d digests) at(i int) uint32 {
	if i < len(d) {
		return d[i]
	}
	return 0
}

// history records the events that the writes imply and the events that the watchers received. It is guarded by Load.mu.
type history struct {
	first        int64 // revision at which the watches begin; 0 before that
	acknowledged digests
	expired      int       // events that were deleted with their lease
	received     []digests // by API server
}

func (h *history) acknowledge(revision int64, digest uint32) {
	if h.first != 0 && revision >= h.first {
		h.acknowledged.set(revision-h.first, digest)
	}
}

// watcher is the watch of one API server on one kind, with prev_kv. Its fields from created on are guarded by Load.mu.
type watcher struct {
	load   *Load
	server int
	kind   Kind
	stream *h2.Stream

	created   bool
	revision  int64 // of the last event
	expired   int   // deletions of events, with their previous value
	misplaced int   // events that were repeated or out of order
	err       error // why the watch has ended
}

// watch opens the watches after the last acknowledged write.
func (l *Load) watch(ctx context.Context) error {
	var current page
	err := l.servers[0].conns[Lease].Invoke(ctx, rangeMethod, encode(nil, &pb.RangeRequest{Key: []byte("any")}), &current)
	if err != nil {
		return fmt.Errorf("read the current revision: %w", err)
	}
	l.mu.Lock()
	l.history = history{first: current.revision + 1, received: make([]digests, len(l.servers))}
	l.mu.Unlock()
	for i, s := range l.servers {
		for _, kind := range Watched {
			w := &watcher{load: l, server: i, kind: kind, revision: current.revision}
			s.watchers = append(s.watchers, w)
			w.stream = s.conns[kind].Open(watchMethod, w, w.report)
			create := &pb.WatchCreateRequest{StartRevision: current.revision + 1, PrevKv: true, ProgressNotify: true}
			create.Key, create.RangeEnd = kind.keyRange()
			// If this fails, report receives the reason.
			_ = w.stream.Send(encode(nil, &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
			var ended error
			err := l.await(ctx, func() bool {
				ended = w.err
				return w.created || ended != nil
			})
			if err := errors.Join(err, ended); err != nil {
				return fmt.Errorf("watch %s: %w", create.Key, err)
			}
		}
	}
	return nil
}

func (w *watcher) report(err error) {
	if err == nil {
		return
	}
	w.load.mu.Lock()
	defer w.load.mu.Unlock()
	w.err = err
	w.load.changed.Broadcast()
}

// Scan handles a WatchResponse.
func (w *watcher) Scan(b []byte) error {
	created, err := scanWatchResponse(b, w.receive)
	w.load.mu.Lock()
	defer w.load.mu.Unlock()
	w.created = w.created || created && err == nil
	w.load.changed.Broadcast()
	return err
}

func (w *watcher) receive(deleted bool, kv, previous keyValue) {
	d := digest(kv.key, deleted, checksum(kv.value), checksum(previous.value))
	w.load.mu.Lock()
	defer w.load.mu.Unlock()
	h := &w.load.history
	switch {
	case deleted && w.kind == Event && kv.revision >= w.revision: // all events of a lease are deleted in one revision
		if len(previous.value) > 0 {
			w.expired++
		}
	case kv.revision > w.revision:
		h.received[w.server].set(kv.revision-h.first, d)
	default:
		w.misplaced++
	}
	w.revision = max(w.revision, kv.revision)
}

// allWatchers reports whether a condition holds for every watch that has not ended. The caller holds l.mu.
func (l *Load) allWatchers(condition func(*watcher) bool) bool {
	for _, s := range l.servers {
		for _, w := range s.watchers {
			if w.err == nil && !condition(w) {
				return false
			}
		}
	}
	return true
}

// watchersReached reports whether the watchers have received the given revision of their kind. The caller holds l.mu.
func (l *Load) watchersReached(revisions [kindCount]int64) bool {
	return l.allWatchers(func(w *watcher) bool { return w.revision >= revisions[w.kind] })
}

// CheckWatches waits for the watchers to catch up, and returns how many events were missing, repeated, out of order or different from the
// acknowledged write. It also returns why watches ended, if any did. Call it after Stop.
func (l *Load) CheckWatches(ctx context.Context) (wrong int, ended error) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	h := &l.history
	_ = l.await(ctx, func() bool { // events that have not arrived by then are counted as missing
		return l.watchersReached(l.revision) && l.allWatchers(func(w *watcher) bool { return w.kind != Event || w.expired >= h.expired })
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	exact := l.failures == 0 // a failed request may have caused events without an acknowledgement
	for i, s := range l.servers {
		for r := range max(len(h.acknowledged), len(h.received[i])) {
			if want := h.acknowledged.at(r); want != h.received[i].at(r) && (want != 0 || exact) {
				wrong++
			}
		}
		for _, w := range s.watchers {
			wrong += w.misplaced
			if w.kind == Event && (w.expired < h.expired || exact) {
				wrong += max(h.expired-w.expired, w.expired-h.expired)
			}
			ended = errors.Join(ended, w.err)
		}
	}
	return wrong, ended
}
