package server

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestOnlyTheTakenBranchIsRefused(t *testing.T) {
	n := newSoloNode(t)
	n.fill(t, "large/", 20, 100<<10)
	n.fill(t, "huge/", 1, 600<<10)
	_, kv := tightMemory(t, n, 1<<20)
	write := []*pb.RequestOp{putOp(&pb.PutRequest{Key: []byte("k")})}
	for compareName, holds := range map[string][]*pb.Compare{
		"no":        nil,
		"cheap":     {{Key: []byte("absent")}},
		"expensive": {{Key: everything.Key, RangeEnd: everything.RangeEnd, Target: pb.Compare_VALUE, Result: pb.Compare_GREATER}},
	} {
		for _, read := range []*pb.RangeRequest{everything, {Key: []byte("huge/00000")}} {
			large := []*pb.RequestOp{rangeOp(read)}
			for _, small := range [][]*pb.RequestOp{nil, write} {
				for want, txn := range map[codes.Code]*pb.TxnRequest{
					codes.OK:                {Compare: holds, Success: small, Failure: large},
					codes.ResourceExhausted: {Compare: holds, Success: large, Failure: small},
				} {
					nested := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: txn}}}}
					for _, txn := range []*pb.TxnRequest{txn, nested} {
						if _, err := kv.Txn(testContext(t), txn); status.Code(err) != want {
							t.Errorf("%s compares, %v: got %v, want %v", compareName, txn, err, want)
						}
					}
				}
			}
		}
	}
}

// A poll whose marker has not changed waits neither among the expensive reads nor for memory.
func TestUntakenBranchDoesNotWait(t *testing.T) {
	n := newSoloNode(t)
	n.fill(t, "large/", 2000, 9<<10) // more than responseReadBytes
	n.fill(t, "one/", 1, 600<<10)
	e, kv := tightMemory(t, n, 8<<20)
	defer required(e.api.responses.Reserve(t.Context(), 8<<20))(t).Release()
	defer e.occupySlot(t, 0)()
	unchanged, list := []*pb.Compare{{Key: []byte("absent")}}, []*pb.RequestOp{rangeOp(everything)}
	for name, txn := range map[string]*pb.TxnRequest{
		"list":  {Compare: unchanged, Failure: list},
		"get":   {Compare: unchanged, Failure: []*pb.RequestOp{rangeOp(&pb.RangeRequest{Key: []byte("one/00000")})}},
		"write": {Compare: unchanged, Success: []*pb.RequestOp{putOp(&pb.PutRequest{Key: []byte("k")})}, Failure: list},
	} {
		if _, err := kv.Txn(testContext(t), txn); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
