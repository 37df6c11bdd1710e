// Package watchstream serves etcd's Watch API. The Raft loop decides which watcher gets which revisions (package storage/watch). This
// package passes requests to the loop, and reads, encodes and sends the history that the loop assigns to a stream.
//
// A stream repeats one cycle: it receives a [watch.Work] from its [Feed], encodes it into a batch, sends the batch, and reports the work
// as done. The loop assigns no further work until then, which is the backpressure for a slow client.
//
// # Invariants
//
//   - A stream holds neither a view of the store nor a turn to read while it sends or waits for memory. So a client that stops reading
//     pins no old revisions and delays no other stream.
//   - A batch larger than [limits.SmallBytes] is reserved in the memory budget for responses before it is encoded. Smaller batches
//     have a common limit (backlog.go).
//   - Permissions are checked after a batch is read and before it is sent.
package watchstream

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/admission"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/metrics"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/ui"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/watch"
)

// MaxPendingReplies is how many requests of a stream are accepted before the replies to earlier ones have been sent.
const MaxPendingReplies = 512

// Node is the member's Raft node.
type Node interface {
	// Watch opens a feed, which the caller closes.
	Watch(ctx context.Context) (*Feed, error)
	// View returns nil while the member has no state to serve.
	View() *apply.View
	// UsersChange returns a channel that is closed when users or roles change.
	UsersChange() <-chan struct{}
	// Damaged reports that a read has found the state file corrupt.
	Damaged(err error)
}

// Server is etcdserverpb.Watch. Its exported fields must not change while it serves.
type Server struct {
	pb.UnsafeWatchServer

	Node       Node
	Header     *rpc.Header
	Authorizer *authz.Authorizer
	Callers    *limits.Callers
	Responses  *limits.Budget
	Redirector *failover.Redirector // nil if clients are not redirected
	Condition  func() failover.Condition
	// HasOtherEndpoint reports whether a client is known to use another member too. It may wait.
	HasOtherEndpoint func(context.Context) bool
	// AwaitTurn waits until a stream may read that many bytes of history from the state file.
	AwaitTurn func(ctx context.Context, bytes int64) (*admission.Read, error)
	// WatcherMemory limits the memory of all watchers together, in bytes.
	WatcherMemory int64
	// BatchMemory limits the unsent batches of all streams that have no reservation, in bytes.
	BatchMemory int64
	// FragmentBytes is the size at which a response is split, if its watcher allows fragments.
	FragmentBytes int
	Metrics       *metrics.Metrics
	Logger        hclog.Logger
	// Rejected gets the error of each watcher that a guard rejects or cancels.
	Rejected func(ctx context.Context, err error)

	open       sync.Map     // from the *Feed of each open stream to its *openStream
	batchBytes atomic.Int64 // of the small batches that are being read or sent
}

// openStream is what other goroutines use of a stream.
type openStream struct {
	ctx     context.Context
	user    string
	recheck chan struct{} // signals that the user's rights have changed
}

// Watch serves one stream. It sends, and a second goroutine receives. gRPC unblocks that goroutine only after Watch has returned.
func (w *Server) Watch(stream grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]) error {
	ctx, cancel := context.WithCancel(w.Authorizer.ForWatch(stream.Context()))
	defer cancel()
	ctx, sending := limits.WithProgress(ctx)
	evicted, recheck := w.Redirector.Evicted(ctx), make(chan struct{}, 1)
	feed, err := w.Node.Watch(ctx)
	if err != nil {
		return rpc.ToStatus(err)
	}
	defer feed.close()
	w.open.Store(feed, &openStream{ctx, authz.User(ctx), recheck})
	defer w.open.Delete(feed)
	w.Metrics.WatchStreams.Inc()
	defer w.Metrics.WatchStreams.Dec()
	feed.post(func() { feed.stream.LimitMemory(w.WatcherMemory) })
	relay := w.Callers.RelayOf(ctx)
	s := &watchStream{
		Server: w, feed: feed, stream: stream, write: stream.SendMsg, sending: sending, sent: make(chan struct{}, 1),
		batches: newBatchReader(w, relay),
	}
	if relay != nil {
		s.write = limits.Lockstep(stream, relay)
	}
	defer s.batches.reserved.release()
	defer s.batches.backlog.charge(0)
	received := make(chan error, 1) // the end of receive, sent once
	go func() {
		received <- rpc.Recovering(w.Logger, pb.Watch_Watch_FullMethodName, func() error { return s.receive(ctx) })
	}()
	for {
		select {
		case <-evicted:
			if evicted = w.Redirector.Evicted(ctx); s.canMove(ctx) {
				return apiext.ErrRedirect
			}
			// A progress notification lets idle watchers resume after a compaction, but only watchers that have asked for them may get one.
			if s.leaving = !slices.ContainsFunc(feed.watchers(ctx), func(p watch.Position) bool { return !p.Spec.Has(watch.Notify) }); s.leaving {
				feed.post(feed.stream.AskProgress)
			}
		case <-recheck:
			if err := s.revoke(ctx, s.denied(ctx, feed.watchers(ctx))); err != nil {
				return err
			}
		case work := <-feed.work:
			notifies := work.Progress
			if err := s.carryOut(ctx, work); err != nil {
				return rpc.ToStatus(err)
			} else if notifies && s.leaving && s.canMove(ctx) {
				return apiext.ErrRedirect
			}
		case err := <-received:
			if !errors.Is(err, io.EOF) {
				return rpc.ToStatus(err)
			}
			received = nil // the client has nothing more to say, and goes on listening
		case <-ctx.Done():
			return rpc.ToStatus(ctx.Err())
		case <-feed.stopped:
			return rpc.ToStatus(raftnode.ErrStopped)
		}
	}
}

// List returns the client and the watched ranges of each open stream, for the web UI.
func (w *Server) List() []ui.Watch {
	list := []ui.Watch{}
	for feed, call := range w.open.Range {
		ctx := call.(*openStream).ctx
		entry := ui.Watch{Client: authz.Address(ctx), User: authz.User(ctx)}
		for _, p := range feed.(*Feed).watchers(ctx) {
			entry.Ranges = append(entry.Ranges, ui.Range{First: []byte(p.Spec.Key), End: []byte(p.Spec.End)})
		}
		if len(entry.Ranges) > 0 {
			list = append(list, entry)
		}
	}
	slices.SortFunc(list, func(a, b ui.Watch) int { return cmp.Compare(a.Client, b.Client) })
	return list
}

// watchStream is one call of Watch.
type watchStream struct {
	*Server
	feed    *Feed
	stream  grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]
	write   func(any) error
	sending *limits.Progress
	// sent tells receive, which waits if too many replies do, that some have gone. carryOut never waits for it.
	sent    chan struct{}
	batches *batchReader
	// progress is the revision of the last progress notification for the whole stream, and allNotified is set if no watcher is newer.
	progress    int64
	allNotified bool
	leaving     bool // the stream tries to move again after a progress notification
	// Whether the client has ever requested progress, and ever created a watcher without progress notifications.
	askedProgress, createdQuiet atomic.Bool
}

// worthMoving carries out [failover.Condition.MoveOf].
func (s *watchStream) worthMoving(ctx context.Context) bool {
	move := s.Condition().MoveOf(failover.RequiresLeader(ctx), authz.HasToken(ctx))
	return move == failover.Moves || move == failover.MovesIfOtherEndpoint && s.HasOtherEndpoint(ctx)
}

// canMove reports whether clientv3 would resume all watchers on a new stream without the application noticing.
func (s *watchStream) canMove(ctx context.Context) bool {
	worth, v := s.worthMoving(ctx), s.Node.View() // in this order, so that no view is held during a wait
	if v == nil || !worth {
		return false
	}
	compacted, known := s.Redirector.CompactedElsewhere(time.Now(), v.KV.CompactRevision())
	return known && !slices.ContainsFunc(s.feed.watchers(ctx), func(p watch.Position) bool {
		if s.progress == 0 || p.Resume > s.progress+1 {
			return !p.ResumesExactly(v.KV, compacted)
		}
		notified := watch.Position{Spec: p.Spec, Resume: s.progress, Repeats: true}
		return !notified.ResumesExactly(v.KV, compacted) || (!s.allNotified || p.Resume > s.progress) && !p.ResumesExactly(v.KV, compacted)
	})
}

// receive passes the client's requests on until it breaks off.
func (s *watchStream) receive(ctx context.Context) error {
	for {
		r, err := s.stream.Recv()
		if err != nil {
			return err
		}
		op := s.operation(ctx, r)
		if op == nil {
			continue
		}
		waiting, err := s.feed.do(ctx, op)
		for err == nil && waiting > MaxPendingReplies {
			select {
			case <-s.sent:
			case <-ctx.Done():
			}
			waiting, err = s.feed.do(ctx, func(*watch.Stream) {})
		}
		if err != nil {
			return err
		}
	}
}

// operation is what a request asks for; nil for one that this version does not know.
func (s *watchStream) operation(ctx context.Context, r *pb.WatchRequest) func(*watch.Stream) {
	switch r := r.RequestUnion.(type) {
	case *pb.WatchRequest_CreateRequest:
		if c := r.CreateRequest; c != nil {
			spec := watchSpec(c)
			if !c.ProgressNotify {
				s.createdQuiet.Store(true)
			}
			if err := s.Authorizer.PermitWatch(ctx, &spec); err != nil {
				return func(w *watch.Stream) { w.Refuse(err) }
			}
			return func(w *watch.Stream) { w.Create(c.WatchId, spec) }
		}
	case *pb.WatchRequest_CancelRequest:
		if c := r.CancelRequest; c != nil {
			return func(w *watch.Stream) { w.Cancel(c.WatchId) }
		}
	case *pb.WatchRequest_ProgressRequest:
		s.askedProgress.Store(true)
		return func(w *watch.Stream) { w.AskProgress() }
	}
	return nil
}

func watchSpec(c *pb.WatchCreateRequest) watch.Spec {
	spec := watch.Spec{Key: string(c.Key), End: string(c.RangeEnd), Start: c.StartRevision}
	if spec.Key == "" {
		spec.Key = "\x00"
	}
	set := func(o watch.Options, wanted bool) {
		if wanted {
			spec.Options |= o
		}
	}
	set(watch.PrevKV, c.PrevKv)
	set(watch.Notify, c.ProgressNotify)
	set(watch.Fragment, c.Fragment)
	set(watch.NoPut, slices.Contains(c.Filters, pb.WatchCreateRequest_NOPUT))
	set(watch.NoDelete, slices.Contains(c.Filters, pb.WatchCreateRequest_NODELETE))
	return spec
}

// carryOut sends what the loop wants to be sent, in its order, and asks for more.
func (s *watchStream) carryOut(ctx context.Context, work *watch.Work) error {
	batch, err := s.batches.read(ctx, work) // first: to send may take for ever
	defer batch.free()
	if err == nil {
		err = s.withholdDenied(ctx, work, batch) // one that was created while its permission was taken is found here
	}
	if err != nil {
		return err
	}
	for _, r := range work.Replies {
		if r.Created && !r.Canceled { // a refusal has both flags, and adds no watcher
			s.allNotified = false
		}
		if errors.Is(r.Err, watch.ErrTooManyWatchers) {
			s.Rejected(ctx, guards.WatchMemory.Reject(errors.New(refusal(r.Err))))
		}
		if err := s.sendMsg(s.reply(r)); err != nil {
			return err
		}
	}
	if len(work.Replies) > 0 {
		select {
		case s.sent <- struct{}{}:
		default:
		}
	}
	if err := s.send(batch); err != nil {
		return err
	}
	batch.events.free()
	if err := s.batches.backlog.awaitSent(ctx, s.feed, s.sending); err != nil {
		return err
	}
	batch.free()
	s.batches.backlog.charge(0)
	if work.Last {
		return raftnode.ErrNotReady // the client opens another stream for its next watches
	}
	if err := s.batches.awaitMemory(ctx, s.feed.stopped); err != nil {
		return err
	}
	s.feed.report(work)
	return nil
}

// sendMsg sends a message. Even a small one can block while the stream holds a reservation.
func (s *watchStream) sendMsg(m any) error {
	s.sending.Begin()
	defer s.sending.End()
	return s.write(m)
}

// reply answers the creation or the end of a watcher.
func (s *watchStream) reply(r watch.Reply) rpc.Encoded {
	header := s.Header.Identify(&pb.ResponseHeader{Revision: r.Revision})
	return encodeReply(header, r, refusal(r.Err))
}

// refusal is etcd's text for a watcher that is not created.
func refusal(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, watch.ErrEmptyRange):
		return "mvcc: watcher range is empty"
	case errors.Is(err, watch.ErrDuplicateID):
		return "mvcc: duplicate watch ID provided on the WatchStream"
	case errors.Is(err, watch.ErrNegativeRevision):
		return compactedReason
	case errors.Is(err, watch.ErrTooManyWatchers):
		return "etcdserver: memory limit for watches reached on this member: " +
			"cancel watches, watch a prefix instead of many keys, or give the member more memory"
	case authz.IsRefusal(err): // etcd's client compares the whole text, and logs in again
		return err.Error()
	}
	return rpc.ErrorText(err)
}

var compactedReason = rpctypes.ErrorDesc(rpctypes.ErrGRPCCompacted)

// send sends the responses of a batch. Watchers with the same events all get one revision before any gets the next.
func (s *watchStream) send(b *encodedBatch) error {
	start, events := time.Now(), 0
	for rest := b.responses; len(rest) > 0; {
		r, n := &rest[0], 1
		// The notification of an eviction must not reach a watcher that was created in the meantime, and expects none.
		unrequested := r.id == watch.NoWatcher && s.createdQuiet.Load() && !s.askedProgress.Load()
		if len(r.messages) == 0 && !unrequested {
			if err := s.sendWithoutEvents(r, b.revision); err != nil {
				return err
			}
			if r.id == watch.NoWatcher {
				s.progress, s.allNotified = b.revision, true
			}
		}
		for len(r.messages) > 0 && n < len(rest) && len(rest[n].messages) > 0 && &rest[n].messages[0] == &r.messages[0] {
			n++
		}
		for _, m := range r.messages {
			events += n * m.count
			if err := s.sendEvents(rest[:n], &b.events, m); err != nil {
				return err
			}
		}
		rest = rest[n:]
	}
	if events > 0 {
		took := time.Since(start).Seconds()
		s.Metrics.WatchSend.Observe(took)
		s.Metrics.WatchSendPerEvent.Observe(took / float64(events))
	}
	return nil
}

// sendWithoutEvents sends the end of a watcher, or a progress notification.
func (s *watchStream) sendWithoutEvents(r *encodedResponse, revision int64) error {
	return s.sendMsg(&pb.WatchResponse{
		Header:  s.Header.Identify(&pb.ResponseHeader{Revision: revision}),
		WatchId: r.id, Canceled: r.cancelReason != "", CompactRevision: r.compacted, CancelReason: r.cancelReason,
	})
}

// sendEvents sends the same message to several watchers.
func (s *watchStream) sendEvents(watchers []encodedResponse, events *eventBuffer, m encodedEvents) error {
	framer := newResponseFramer(s.Header.Identify(&pb.ResponseHeader{Revision: m.revision}), len(watchers))
	s.Metrics.WatchEvents.Add(float64(len(watchers) * m.count))
	for i := range watchers {
		r := &watchers[i]
		for from := m.from; from < m.to; {
			end := m.to
			if r.fragment {
				limit := s.FragmentBytes - framer.overhead(r.id)
				end = fragmentEnd(events, from, m.to, limit)
			}
			if err := s.sendMsg(framer.response(r.id, events, from, end, end < m.to)); err != nil {
				return err
			}
			from = end
		}
	}
	return nil
}
