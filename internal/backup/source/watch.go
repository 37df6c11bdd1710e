package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// wholeResponseBytes is the largest watch response that is accepted without fragments.
const wholeResponseBytes = 256 << 20

// ErrCompacted means that the server does not have all changes any more that were asked for.
var ErrCompacted = errors.New("the server has already compacted that revision")

// Next waits for the next revision that a watch tells of.
type Next func() (Revision, error)

// Follow watches all keys from a revision on. When it returns, the server has begun to. With previous, events have what they
// replaced. The watch ends with ctx, and when the server loses its leader.
//
// It asks for fragments only after a response was too large: etcd needs quadratic time to split a response.
func (s *Source) Follow(ctx context.Context, from int64, previous bool) (Next, error) {
	fragments := false
	request := func() *pb.WatchCreateRequest {
		return &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: from, PrevKv: previous, Fragment: fragments}
	}
	c, err := s.open(ctx, request(), grpc.MaxCallRecvMsgSize(s.wholeBytes))
	if err != nil {
		return nil, err
	}
	return func() (Revision, error) {
		r, err := c.next()
		if Code(err) == codes.ResourceExhausted && !fragments { // the error has ended the first stream
			fragments = true
			var again *changes
			if again, err = s.open(ctx, request(), anySize); err == nil {
				c = again
				r, err = c.next()
			}
		}
		if err == nil {
			from = r.Number + 1
		}
		return r, err
	}, nil
}

// open creates a watch on a stream of its own.
func (s *Source) open(ctx context.Context, request *pb.WatchCreateRequest, limit grpc.CallOption) (*changes, error) {
	stream, err := s.watch.Watch(clientv3.WithRequireLeader(ctx), limit)
	if err != nil {
		return nil, inWords(err)
	}
	err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}})
	c := &changes{stream: stream}
	if err == nil || errors.Is(err, io.EOF) { // then the answer says why
		_, err = c.receive()
	}
	return c, err
}

// changes are the revisions that a watch gives.
type changes struct {
	stream  pb.Watch_WatchClient
	events  []*mvccpb.Event // that were received and not returned yet
	partial bool            // the last revision in events may continue in the next response
}

// Revision is what one request has changed, in the order of the changes.
type Revision struct {
	Number int64
	Events []*mvccpb.Event
}

// next returns a revision once it is whole: another revision follows it, or the last response was not a fragment.
func (c *changes) next() (Revision, error) {
	number := func(i int) int64 { return c.events[i].GetKv().GetModRevision() }
	for len(c.events) == 0 || c.partial && number(0) == number(len(c.events)-1) {
		r, err := c.receive()
		if err != nil {
			return Revision{}, err
		}
		c.events, c.partial = append(c.events, r.GetEvents()...), r.GetFragment()
	}
	n := 1
	for n < len(c.events) && number(n) == number(0) {
		n++
	}
	r := Revision{number(0), slices.Clone(c.events[:n])}
	clear(c.events[:n]) // the values may be large
	c.events = c.events[n:]
	return r, nil
}

func (c *changes) receive() (*pb.WatchResponse, error) {
	r, err := c.stream.Recv()
	switch {
	case err != nil:
		return nil, inWords(err)
	case r.GetCompactRevision() > 0:
		return nil, ErrCompacted
	case r.GetCancelReason() == rpctypes.ErrGRPCUserEmpty.Error():
		return nil, rpctypes.ErrUserEmpty
	case r.GetCanceled():
		return nil, fmt.Errorf("the server ended the watch: %s", r.GetCancelReason())
	}
	return r, nil
}
