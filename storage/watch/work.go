package watch

import (
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// NoWatcher is the id in replies and notices that are about no watcher in particular.
const NoWatcher = -1

// Reply answers a request of the client's.
type Reply struct {
	ID                int64
	Created, Canceled bool
	Err               error // why a watcher was refused or revoked
	Revision          int64 // of the store at that time
}

// Work is what a stream is to do next: send Replies, then the events that Read finds for those who are Due, then
// progress. Whoever it was given to owns it until Stream.Done.
type Work struct {
	// View is what Read reads, and lets go of: a client that does not read what was collected must not hold on to a
	// state of the store.
	View    *mvcc.View
	Replies []Reply
	Due     []Due
	// Notices are the ids of watchers to be told that they have been given everything up to the view's revision.
	Notices []int64
	// Progress asks for the same, once, for the whole stream.
	Progress bool
	// Last says that the stream ends after this work; see [Hub.Reset].
	Last bool

	cancellations []Response // after a Reset; the work then has no view

	revision   int64
	viewNumber uint64
	// oldFirst says that the watchers that read the file are served before those that read memory. The order alternates with
	// each work that has advanced a watcher, so that neither kind starves the other.
	oldFirst, advanced bool
	watchers           int  // of the stream, then
	complete           bool // all who are due have been given everything, and somebody is left
	stale              bool // the view cannot be read any more
}

// NeedsFile reports whether Read will read from the file to find the events: not all are in memory.
func (w *Work) NeedsFile() bool {
	for i := range w.Due {
		if !w.View.Recent(w.Due[i].Next) {
			return true
		}
	}
	return false
}

// Due is a watcher for which there may be events.
type Due struct {
	ID   int64
	Spec Spec
	// Next is the first revision it was not given yet. Read moves it.
	Next int64
	// Compacted is set, at last by Read, when the watcher's next revision is out of reach: that ends it. One that was
	// created in time may get compacted revisions as long as they are in memory.
	Compacted int64
	// oldest is the lowest revision whose state the watcher may see.
	oldest    int64
	replaying bool
	lastEvent int64 // the revision of the last event that Read has found, or 0
	canceled  bool  // by Large.Cancel
}

// Event is a change, with what the key had before if the watcher wants to know.
type Event struct {
	mvcc.Event
	Prev *mvccpb.KeyValue
}

// Response is what goes to the client for one watcher: events of whole revisions, the end of the watcher (Compacted is
// set), or a notice, which has neither.
type Response struct {
	ID        int64
	Fragment  bool // allowed
	Events    []Event
	Compacted int64
	// Revision is the one up to which the watcher has been given everything, so that a client can resume after it. When the watcher
	// ends, it is the store's.
	Revision int64
	// Live says that the watcher is not behind. As in etcd, its client then gets each revision in a message of its own: some clients read
	// only the first event of a message.
	Live bool
}

func (s *Spec) wants(e *mvcc.Event) bool {
	if e.Delete && s.Has(NoDelete) || !e.Delete && s.Has(NoPut) {
		return false
	}
	return contains(s.Key, s.End, e.KV.Key)
}
