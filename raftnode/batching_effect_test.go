package raftnode_test

import (
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// Applying can pause only between entries, so an entry has at most one command whose effect its size does not bound.
func TestEntryHasOneCommandWithIgnoreValue(t *testing.T) {
	const writes = 10
	inTxn := func(put *pb.PutRequest) *pb.TxnRequest {
		return &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}}}
	}
	for name, request := range map[string]func(*pb.PutRequest) *pb.InternalRaftRequest{
		"put":         func(p *pb.PutRequest) *pb.InternalRaftRequest { return &pb.InternalRaftRequest{Put: p} },
		"transaction": func(p *pb.PutRequest) *pb.InternalRaftRequest { return &pb.InternalRaftRequest{Txn: inTxn(p)} },
		"nested in the failure branch": func(p *pb.PutRequest) *pb.InternalRaftRequest {
			nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: inTxn(p)}}
			return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Failure: []*pb.RequestOp{nested}}}
		},
	} {
		for ignoreValue, want := range map[bool]int{false: writes, true: 1} {
			most := largestEntry(t, request(&pb.PutRequest{Key: []byte("k"), IgnoreValue: ignoreValue}), writes)
			if most != want {
				t.Errorf("%s, ignore_value %t: the largest entry has %d commands, want %d", name, ignoreValue, most, want)
			}
		}
	}
}

func TestEntryHasOneCommandThatDeletesManyKeys(t *testing.T) {
	const writes = 10
	one, many := &pb.DeleteRangeRequest{Key: []byte("k")}, &pb.DeleteRangeRequest{Key: []byte("a"), RangeEnd: []byte("z")}
	inTxn := func(d *pb.DeleteRangeRequest) *pb.TxnRequest {
		return &pb.TxnRequest{Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: d}}}}
	}
	for request, want := range map[*pb.InternalRaftRequest]int{
		{DeleteRange: one}: writes,
		{Txn: inTxn(one)}:  writes,
		{LeaseGrant: &pb.LeaseGrantRequest{ID: 1, TTL: 60}}: writes,
		{DeleteRange: many}:                          1,
		{Txn: inTxn(many)}:                           1,
		{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 1}}: 1,
	} {
		if most := largestEntry(t, request, writes); most != want {
			t.Errorf("%v: the largest entry has %d commands, want %d", request, most, want)
		}
	}
}

// largestEntry proposes a request several times at once, and returns the most commands that shared an entry.
func largestEntry(t *testing.T, request *pb.InternalRaftRequest, writes int) int {
	most := 0
	observe := func(_ time.Duration, entries []*raftpb.Entry, _ *apply.Work) {
		for _, e := range entries {
			commands, _ := apply.DecodeBatch(e.GetData()) // an error means that the entry has none
			most = max(most, len(commands))
		}
	}
	c := newCluster(t, 1, raftnode.Config{Observe: raftnode.Observer{Apply: observe}})
	c.nodes[0].propose("", putRequest("k", "v"))
	c.settle()
	most = 0
	for range writes {
		c.nodes[0].propose("", encode(request))
	}
	c.settle()
	return most
}
