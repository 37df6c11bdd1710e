package memorylimit

import (
	"context"
	"errors"
	"fmt"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func wantCount(what string, got, want int) error {
	if got != want {
		return fmt.Errorf("got %d %s, want %d", got, what, want)
	}
	return nil
}

// ranges sends the same request from each client.
func ranges(clients int, request *pb.RangeRequest, wantKeys int) func(*session) {
	return func(s *session) {
		s.each(clients, func(c client) error {
			r, err := c.Range(s.ctx, request)
			if err != nil {
				return err
			}
			return wantCount("keys", len(r.Kvs), wantKeys)
		})
	}
}

func list(clients, keys int) func(*session) {
	return ranges(clients, &pb.RangeRequest{Key: key(0), RangeEnd: key(keys)}, keys)
}

func listKeys(clients, keys int) func(*session) {
	return ranges(clients, &pb.RangeRequest{Key: key(0), RangeEnd: key(keys), KeysOnly: true}, keys)
}

func lastKey(keys int) func(*session) {
	return ranges(1, &pb.RangeRequest{Key: key(0), RangeEnd: key(keys), Limit: 1, SortOrder: pb.RangeRequest_DESCEND}, 1)
}

// revisionsOf and valuesOf are compares that hold for every key, so that the server cannot stop early.
func revisionsOf(keys int) *pb.Compare {
	return &pb.Compare{
		Key: key(0), RangeEnd: key(keys), Target: pb.Compare_MOD, Result: pb.Compare_LESS,
		TargetUnion: &pb.Compare_ModRevision{ModRevision: math.MaxInt64},
	}
}

func valuesOf(keys int) *pb.Compare {
	return &pb.Compare{
		Key: key(0), RangeEnd: key(keys), Target: pb.Compare_VALUE, Result: pb.Compare_NOT_EQUAL,
		TargetUnion: &pb.Compare_Value{Value: []byte("other")},
	}
}

// commit sends a transaction whose compares must hold.
func (c client) commit(ctx context.Context, txn *pb.TxnRequest) error {
	r, err := c.Txn(ctx, txn)
	if err == nil && !r.Succeeded {
		return errors.New("a compare that holds for every key failed")
	}
	return err
}

func compareInRead(clients int, compare *pb.Compare) func(*session) {
	return func(s *session) {
		s.each(clients, func(c client) error { return c.commit(s.ctx, &pb.TxnRequest{Compare: []*pb.Compare{compare}}) })
	}
}
