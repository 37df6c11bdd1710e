package source

import (
	"context"
	"errors"
	"fmt"
	"io"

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
	stream pb.Watch_WatchClient
	whole  []Revision
	part   Revision // of which more may follow
}

// Revision is what one request has changed, in the order of the changes.
type Revision struct {
	Number int64
	Events []*mvccpb.Event
}

func (c *changes) next() (Revision, error) {
	for len(c.whole) == 0 {
		r, err := c.receive()
		if err != nil {
			return Revision{}, err
		}
		c.take(r)
	}
	next := c.whole[0]
	c.whole = c.whole[1:]
	return next, nil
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

// take splits a response into revisions. A revision is whole when another follows or the response is not one of several parts.
func (c *changes) take(r *pb.WatchResponse) {
	c.whole = nil
	for _, e := range r.GetEvents() {
		if revision := e.GetKv().GetModRevision(); revision != c.part.Number {
			c.finish()
			c.part.Number = revision
		}
		c.part.Events = append(c.part.Events, e)
	}
	if !r.GetFragment() {
		c.finish()
	}
}

func (c *changes) finish() {
	if len(c.part.Events) > 0 {
		c.whole = append(c.whole, c.part)
	}
	c.part = Revision{}
}
