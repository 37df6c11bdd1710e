package raftnode_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

func TestLeasesThatExpireTogetherFitIntoMemory(t *testing.T) {
	var batches []int
	count := func(_ time.Duration, entries []*raftpb.Entry, _ *apply.Work) {
		for _, e := range entries {
			if commands, _ := apply.DecodeBatch(e.GetData()); len(commands) > 0 && commands[0].Term != 0 {
				batches = append(batches, len(commands))
			}
		}
	}
	c, n := alone(t, raftnode.Config{Memory: 64 << 20, Observe: raftnode.Observer{Apply: count}})
	propose := func(r *pb.InternalRaftRequest) {
		request, err := proto.Marshal(r)
		testkit.Must(t, err)
		n.propose("", request)
	}
	for i, kib := range []int{120, 120, 120, 400, 1} { // a deletion needs three times its key, and an entry may need 1 MiB
		id := int64(i + 1)
		propose(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: id, TTL: 2}})
		propose(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: fmt.Appendf(nil, "%0*d", kib<<10, i), Lease: id}})
		c.settle()
	}
	c.tick(60, n)
	if want := []int{2, 1, 1, 1}; !slices.Equal(batches, want) || n.view.KV.Keys() > 0 {
		t.Errorf("entries with %v revocations, want %v; %d keys are left", batches, want, n.view.KV.Keys())
	}
}
