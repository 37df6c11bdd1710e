package apply

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
)

// What was asked for is counted on every replica, whoever asked; what a rejected command would have done is not.
func TestOutcomeCountsWork(t *testing.T) {
	r := newRig(t, RequestID{Member: 2})
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("k")}}}
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("k")}}}
	remove := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte("l")}}}
	nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{remove}}}}
	var cmds []Command
	for i, request := range []*pb.InternalRaftRequest{
		putWithLease("k", 0),
		putWithLease("k", 77), // no such lease
		{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{put, read, nested}}},
		{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{put}}},
		{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("k")}},
		grantOf(5, 10),
		revokeOf(5),
		revokeOf(5),
		{Compaction: &pb.CompactionRequest{Revision: 2}},
	} {
		cmds = append(cmds, Command{ID: RequestID{1, 1, uint64(i + 1)}, Request: mustMarshal(request)})
	}
	out, err := r.m.Apply([]*raftpb.Entry{entry(2, 1, EncodeBatch(cmds))}, r.self)
	if err != nil {
		t.Fatal(err)
	}
	want := Work{Operations: Operations{Ranges: 1, Puts: 3, Deletes: 2, Txns: 1, PutBytes: 3}}
	want.Succeeded[KindPut], want.Failed[KindPut] = 1, 1
	want.Succeeded[KindTxn], want.Succeeded[KindDeleteRange], want.Succeeded[KindCompaction] = 2, 1, 1
	want.Succeeded[KindLeaseGrant], want.Succeeded[KindLeaseRevoke], want.Failed[KindLeaseRevoke] = 1, 1, 1
	if out.Work != want || out.Work.Commands() != uint64(len(cmds)) {
		t.Errorf("got %+v, want %+v", out.Work, want)
	}
	if out, _ := r.m.Apply([]*raftpb.Entry{entry(3, 1, nil)}, r.self); out.Work != (Work{}) {
		t.Errorf("an empty entry: %+v", out.Work)
	}
}
