package memorylimit

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// watch opens a stream, and returns when the server has created its watches.
func watch(ctx context.Context, c client, requests ...*pb.WatchCreateRequest) (pb.Watch_WatchClient, error) {
	stream, err := c.Watch(ctx)
	if err != nil {
		return nil, err
	}
	go func() {
		for _, r := range requests {
			if stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}) != nil {
				return // Recv reports the error
			}
		}
	}()
	for range requests {
		if _, err := receive(stream); err != nil {
			return nil, err
		}
	}
	return stream, nil
}

// receive returns the number of events in the next response. A watch that the server cancels with a reason counts as refused.
func receive(stream pb.Watch_WatchClient) (events int, err error) {
	r, err := stream.Recv()
	switch {
	case err != nil:
		return 0, err
	case r.Canceled && r.CancelReason != "":
		return 0, status.Error(codes.ResourceExhausted, r.CancelReason)
	case r.Canceled:
		return 0, status.Error(codes.Unknown, "the watch was canceled without a reason")
	}
	return len(r.Events), nil
}

func awaitEvents(stream pb.Watch_WatchClient, want int) error {
	got := 0
	for got < want {
		events, err := receive(stream)
		if err != nil {
			return err
		}
		got += events
	}
	return wantCount("events", got, want)
}

// watchers opens one stream for each client, calls change, and records whether each stream gets its events.
func (s *session) watchers(clients, events int, change func(), requests ...*pb.WatchCreateRequest) {
	streams, errs := make([]pb.Watch_WatchClient, clients), make([]error, clients)
	s.start(clients, func(i int, c client) { streams[i], errs[i] = watch(s.ctx, c, requests...) })()
	change()
	s.start(clients, func(i int, _ client) {
		if errs[i] == nil {
			errs[i] = awaitEvents(streams[i], events)
		}
		s.outcome.record(errs[i])
	})()
}

func watchEachKey(keys int) []*pb.WatchCreateRequest {
	requests := make([]*pb.WatchCreateRequest, keys)
	for i := range requests {
		requests[i] = &pb.WatchCreateRequest{Key: key(i)}
	}
	return requests
}

// closeWatches opens many watches on one stream, and closes the stream.
func closeWatches(watches int) func(*session) {
	return func(s *session) {
		ctx, cancel := context.WithCancel(s.ctx)
		defer cancel()
		_, err := watch(ctx, s.client, watchEachKey(watches)...)
		s.outcome.record(err)
	}
}

// fireWatches watches keys one by one, and deletes them together.
func fireWatches(keys int) func(*session) {
	return func(s *session) {
		s.watchers(1, keys, func() { s.must(s.deleteRange(0, keys, false)) }, watchEachKey(keys)...)
	}
}

// watchPrevKV deletes large values in one revision, while clients watch them with their previous values.
func watchPrevKV(clients, keys int) func(*session) {
	return func(s *session) {
		request := &pb.WatchCreateRequest{Key: key(0), RangeEnd: key(keys), PrevKv: true}
		s.watchers(clients, keys, func() { s.must(s.deleteRange(0, keys, false)) }, request)
	}
}

// watchPrevKVHistory deletes large values one by one, and then watches those revisions with their previous values.
func watchPrevKVHistory(clients, keys int) func(*session) {
	return func(s *session) {
		request := &pb.WatchCreateRequest{Key: key(0), RangeEnd: key(keys), PrevKv: true, StartRevision: s.revision() + 1}
		for i := range keys {
			s.must(s.deleteRange(i, i+1, false))
		}
		s.watchers(clients, keys, func() {}, request)
	}
}

// resumeWatches watches a key from the first revision, so that the whole data set lies before its only change.
func resumeWatches(clients int) func(*session) {
	return func(s *session) {
		quiet := []byte("quiet")
		s.watchers(clients, 1, func() {
			_, err := s.Put(s.ctx, &pb.PutRequest{Key: quiet})
			s.must(err)
		}, &pb.WatchCreateRequest{Key: quiet, StartRevision: 1})
	}
}
