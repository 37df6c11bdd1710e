package workload

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// Watcher follows a prefix whatever happens to the nodes, and remembers what it was told. After a break it goes on behind
// what it knows to be complete: its last event, or the last progress that was promised to it. So a promise that was not
// true becomes an event missed.
type Watcher struct {
	Prefix  string
	PrevKV  bool
	From    int64              // first revision; 0: from now on
	Clients []*clientv3.Client // used in turn. With one, the client itself goes on after a break
	Stay    time.Duration      // how long with each of several clients
	Ask     time.Duration      // how often to ask for progress; 0: never
	Until   string             // the key whose event is the last to wait for

	mu                  sync.Mutex
	first               int64 // revision from which on everything is due; 0 until known
	next                int64
	batches             []history.Batch
	opening             map[int64]bool // the first revisions of each watch
	revisions, progress int
	began               bool // a watch was made and has no event yet
	breaks              int
	broken              []string
	done                chan struct{} // closed by the event of Until
}

// Run follows until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	w.mu.Lock()
	w.first, w.next = w.From, w.From
	w.mu.Unlock()
	for turn := 0; ctx.Err() == nil; turn++ {
		client := w.Clients[turn%len(w.Clients)]
		hop, leave := ctx, context.CancelFunc(func() {})
		if len(w.Clients) > 1 {
			hop, leave = context.WithTimeout(ctx, w.Stay)
		}
		w.follow(hop, client)
		leave()
		w.mu.Lock()
		w.breaks++
		w.mu.Unlock()
		standBack(ctx)
	}
}

// Done is closed once the last event has come.
func (w *Watcher) Done() <-chan struct{} { return w.done }

// NewWatcher makes a watcher ready to run.
func NewWatcher(w *Watcher) *Watcher {
	w.done, w.opening = make(chan struct{}), map[int64]bool{}
	return w
}

// follow watches with one client until that ends.
func (w *Watcher) follow(ctx context.Context, client *clientv3.Client) {
	ctx, stop := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer stop()
	options := []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithProgressNotify(), clientv3.WithCreatedNotify(),
		clientv3.WithRev(w.next)}
	if w.PrevKV {
		options = append(options, clientv3.WithPrevKV())
	}
	responses := client.Watch(ctx, w.Prefix, options...)
	if w.Ask > 0 {
		go func() {
			for ctx.Err() == nil {
				client.RequestProgress(ctx) // an error is one of the stream, which ends the watch as well
				wait(ctx, w.Ask)
			}
		}()
	}
	for response := range responses {
		if !w.take(response) {
			return
		}
	}
}

// take notes a response; false: the watch is over.
func (w *Watcher) take(r clientv3.WatchResponse) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r.CompactRevision != 0 {
		w.broken = []string{fmt.Sprintf("ended by compaction at %d, nothing was compacted", r.CompactRevision)}
	}
	switch {
	case r.Err() != nil:
		return false
	case r.Created:
		w.began = true
		if w.next == 0 {
			w.first, w.next = r.Header.Revision+1, r.Header.Revision+1
		}
	case len(r.Events) == 0:
		if revision := r.Header.Revision; revision >= w.next {
			w.batches, w.progress = append(w.batches, history.Batch{Revision: revision}), w.progress+1
			w.next = revision + 1
		}
	default:
		w.events(r.Events)
	}
	return true
}

func (w *Watcher) events(events []*clientv3.Event) {
	if revision := events[0].Kv.ModRevision; w.revisions == 0 && w.From == 0 && revision == w.first-1 && w.next == w.first {
		// etcd's client resumes a watch from now on at the revision of its creation, not behind it, as long as it was told nothing.
		w.first = revision
	}
	var batch history.Batch
	for _, e := range events {
		batch.Events = append(batch.Events, w.event((*mvccpb.Event)(e)))
		if w.began {
			w.opening[e.Kv.ModRevision] = true
		}
		if e.Kv.ModRevision >= w.next {
			w.next, w.revisions = e.Kv.ModRevision+1, w.revisions+1
		}
		if string(e.Kv.Key) == w.Until {
			close(w.done)
			w.Until = ""
		}
	}
	w.batches, w.began = append(w.batches, batch), false
}

// prevMark separates the digests of an event's kv and prev_kv.
const prevMark = " after "

// event has digests as its value, which cover everything that this watcher receives.
func (w *Watcher) event(e *mvccpb.Event) history.Event {
	value := digest(e.Kv)
	if w.PrevKV && e.PrevKv != nil {
		value += prevMark + digest(e.PrevKv)
	}
	return history.Event{Revision: e.Kv.ModRevision, Key: string(e.Kv.Key), Value: value, Deleted: e.Type == mvccpb.DELETE}
}

func digest(kv *mvccpb.KeyValue) string {
	h := fnv.New64a()
	fmt.Fprintf(h, "%q %d %d %d %d %s", kv.Key, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease, kv.Value)
	return strconv.FormatUint(h.Sum64(), 36)
}

// History reads everything that ever happened to all keys, up to the event of the last one, from one watch with prev_kv.
func History(ctx context.Context, client *clientv3.Client, last string) ([]*mvccpb.Event, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var all []*mvccpb.Event
	for response := range client.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(1), clientv3.WithPrevKV()) {
		if err := response.Err(); err != nil {
			return nil, fmt.Errorf("read the history: %w", err)
		}
		for _, e := range response.Events {
			all = append(all, (*mvccpb.Event)(e))
			if string(e.Kv.Key) == last {
				return all, nil
			}
		}
	}
	return nil, fmt.Errorf("read the history: it ended after %d events: %w", len(all), ctx.Err())
}

// Judge compares what a watcher was told with the history. The result is empty when all is well. etcd notes that a watch
// wants prev_kv after it has begun to serve it, so there its first revision may lack them.
func (w *Watcher) Judge(all []*mvccpb.Event, etcd bool) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	batches := append(slices.Clone(w.batches), history.Batch{Revision: endless}) // by now, every event is due
	h := &history.History{Last: endless, Watches: []history.Watch{{Prefix: w.Prefix, From: max(1, w.first), Batches: batches}}}
	for _, e := range all {
		if strings.HasPrefix(string(e.Kv.Key), w.Prefix) {
			h.Truth = append(h.Truth, w.event(e))
		}
	}
	for _, b := range append(batches, history.Batch{Events: h.Truth}) {
		for i, e := range b.Events {
			if etcd && w.opening[e.Revision] {
				b.Events[i].Value, _, _ = strings.Cut(e.Value, prevMark)
			}
		}
	}
	wrong := slices.Clone(w.broken)
	for _, v := range check.All(h).Violations {
		if v.Promise == check.Watches { // the other guarantees need the writers' requests
			wrong = append(wrong, v.Text)
		}
	}
	return wrong
}

// Counts sums up: revisions told, promises of progress, and how often the watch had to be made again.
func (w *Watcher) Counts() (revisions, progress, breaks int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.revisions, w.progress, w.breaks
}

func standBack(ctx context.Context) { wait(ctx, pause) }

func wait(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
