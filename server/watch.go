package server

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/internal/wire/redirect"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/storage/watch"
)

const (
	// watcherShare is the divisor of the process's memory that all watchers together may take.
	watcherShare = 4
	// repliesAtMost is how many requests of a stream are taken before the replies to earlier ones have been sent.
	repliesAtMost = 512
)

// watchServer is etcdserverpb.Watch. Which watcher gets what is decided on the loop (package watch); here requests go
// there, and the history that it allots to a stream is read, put into etcd's form and sent.
type watchServer struct {
	*api
	pb.UnsafeWatchServer
	// watcherMemory limits the memory of all watchers.
	watcherMemory int64
	open          openWatches
}

func newWatchServer(a *api) *watchServer {
	return &watchServer{api: a, watcherMemory: resources.Limit() / watcherShare}
}

// Watch serves one stream with two goroutines: this one sends, the other receives. The other one ends with the stream,
// which is when this one has returned: nothing else wakes it.
func (w *watchServer) Watch(stream grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	feed, err := w.node.Watch(ctx)
	if err != nil {
		return toStatus(err)
	}
	defer feed.close()
	defer w.open.add(ctx, feed)()
	w.metrics.WatchStreams.Inc()
	defer w.metrics.WatchStreams.Dec()
	feed.post(func() { feed.stream.LimitMemory(w.watcherMemory) })
	relay := w.callers.RelayOf(ctx)
	s := &watchStream{
		watchServer: w, feed: feed, stream: stream, sendMsg: stream.SendMsg, sent: make(chan struct{}, 1), batches: newBatchReader(w.api, relay),
	}
	if relay != nil {
		s.sendMsg = limits.Lockstep(stream, relay)
	}
	defer s.batches.reserved.release()
	received := make(chan error, 1) // the end of receive, sent once
	go func() {
		received <- w.recovering(pb.Watch_Watch_FullMethodName, func() error { return s.receive(ctx) })
	}()
	change := w.node.UsersChange()
	evicted, compacted := w.redirector.Evicted(ctx), w.compactRevision()
	for {
		select {
		case <-evicted:
			if s.leaving || w.compactRevision() == compacted {
				return redirect.Err
			}
			// The client resumes a watch after its last response, which may have been compacted since. A progress notification updates it.
			evicted, s.leaving = w.redirector.Evicted(ctx), true
			feed.post(feed.stream.AskProgress)
		case <-change:
			change = w.node.UsersChange() // before the look at the users: none of their changes is missed
			if err := s.stillPermitted(ctx, func() []watch.Spec { return feed.specs(ctx) }); err != nil {
				return err
			}
		case work := <-feed.work:
			if err := s.carryOut(ctx, work); err != nil {
				return toStatus(err)
			}
		case err := <-received:
			if !errors.Is(err, io.EOF) {
				return toStatus(err)
			}
			received = nil // the client has nothing more to say, and goes on listening
		case <-ctx.Done():
			return toStatus(ctx.Err())
		case <-feed.stopped:
			return toStatus(raftnode.ErrStopped)
		}
	}
}

// compactRevision returns 0 while the member has no view.
func (w *watchServer) compactRevision() int64 {
	if v := w.node.View(); v != nil {
		return v.KV.CompactRevision()
	}
	return 0
}

// watchStream is one call of Watch.
type watchStream struct {
	*watchServer
	feed    *watchFeed
	stream  grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]
	sendMsg func(any) error
	// sent tells receive, which waits if too many replies do, that some have gone. carryOut never waits for it.
	sent    chan struct{}
	batches *batchReader
	// leaving ends the stream after its next progress notification.
	leaving bool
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
		for err == nil && waiting > repliesAtMost {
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
			if err := s.permitSpec(ctx, &spec); err != nil {
				return func(w *watch.Stream) { w.Refuse(err) }
			}
			return func(w *watch.Stream) { w.Create(c.WatchId, spec) }
		}
	case *pb.WatchRequest_CancelRequest:
		if c := r.CancelRequest; c != nil {
			return func(w *watch.Stream) { w.Cancel(c.WatchId) }
		}
	case *pb.WatchRequest_ProgressRequest:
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
		err = s.stillPermitted(ctx, work.Specs) // one that was created while its permission was taken is found here
	}
	if err != nil {
		return err
	}
	for _, r := range work.Replies {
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
	batch.free()
	if err := s.batches.awaitMemory(ctx, s.feed.stopped); err != nil {
		return err
	}
	s.feed.report(work)
	return nil
}

// reply answers the creation or the end of a watcher.
func (s *watchStream) reply(r watch.Reply) encodedMessage {
	header := s.header.identify(&pb.ResponseHeader{Revision: r.Revision})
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
	case isAboutCaller(err): // etcd's client compares the whole text, and logs in again
		return err.Error()
	}
	return errorText(err)
}

var compactedReason = rpctypes.ErrorDesc(rpctypes.ErrGRPCCompacted)

// send sends the responses of a batch. Watchers with the same events all get one revision before any gets the next.
func (s *watchStream) send(b *encodedBatch) error {
	start, events := time.Now(), 0
	for rest := b.responses; len(rest) > 0; {
		r, n := &rest[0], 1
		if len(r.messages) == 0 {
			if err := s.sendWithoutEvents(r, b.revision); err != nil {
				return err
			}
			if s.leaving && r.id == watch.NoWatcher {
				return redirect.Err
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
		s.metrics.WatchSend.Observe(took)
		s.metrics.WatchSendPerEvent.Observe(took / float64(events))
	}
	return nil
}

// sendWithoutEvents sends the end of a watcher, or a progress notification.
func (s *watchStream) sendWithoutEvents(r *encodedResponse, revision int64) error {
	return s.sendMsg(&pb.WatchResponse{
		Header:  s.header.identify(&pb.ResponseHeader{Revision: revision}),
		WatchId: r.id, Canceled: r.cancelReason != "", CompactRevision: r.compacted, CancelReason: r.cancelReason,
	})
}

// sendEvents sends the same message to several watchers.
func (s *watchStream) sendEvents(watchers []encodedResponse, events *eventBuffer, m encodedEvents) error {
	framer := newResponseFramer(s.header.identify(&pb.ResponseHeader{Revision: m.revision}), len(watchers))
	s.metrics.WatchEvents.Add(float64(len(watchers) * m.count))
	for i := range watchers {
		r := &watchers[i]
		for from := m.from; from < m.to; {
			end := m.to
			if r.fragment {
				limit := s.limits.RequestBytes + messageOverheadBytes - framer.overhead(r.id)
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
