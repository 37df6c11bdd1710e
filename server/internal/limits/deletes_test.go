package limits

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// deleteRig has 1,000 keys, of which the first 600 are attached to lease 1. Its budget covers 100 keys, and its memory 500.
type deleteRig struct {
	*DeleteLimit
	t       *testing.T
	machine *apply.Machine
}

func numberedKey(n int) []byte { return fmt.Appendf(nil, "k%04d", n) }

func memoryToDelete(keys int) int64 {
	return apply.Deletions{Keys: keys, KeyBytes: int64(keys * len(numberedKey(0)))}.Memory()
}

func newDeleteRig(t *testing.T) *deleteRig {
	const cluster = 1
	members := []apply.Member{{ID: 1, PeerURLs: []string{"http://a:2380"}}}
	db, err := backend.Create(memfs.New(1, t.TempDir()), "state", backend.Options{NoSync: true}, apply.InitialBatch(cluster, members))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	machine, err := apply.Open(db, cluster, mvcc.Recent{Rows: -1, Bytes: -1})
	if err != nil {
		t.Fatal(err)
	}
	r := &deleteRig{DeleteLimit: NewDeleteLimit(deleteShare * memoryToDelete(100)), t: t, machine: machine}
	r.Available, r.collect = func(int64) int64 { return memoryToDelete(500) }, func() {}
	r.commit(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 1, TTL: 60}})
	r.commit(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 2, TTL: 60}})
	r.fill(0, 600, 1)
	r.fill(600, 1000, 0)
	return r
}

func (r *deleteRig) commit(request *pb.InternalRaftRequest) {
	r.t.Helper()
	data, err := proto.Marshal(request)
	if err != nil {
		r.t.Fatal(err)
	}
	applied, _ := r.machine.Applied()
	batch := apply.EncodeBatch([]apply.Command{{ID: apply.RequestID{Member: 1, Epoch: 1, Counter: applied}, Request: data}})
	entry := &raftpb.Entry{Index: new(applied + 1), Term: new(uint64(1)), Type: new(raftpb.EntryNormal), Data: batch}
	out, err := r.machine.Apply([]*raftpb.Entry{entry}, apply.RequestID{Member: 1, Epoch: 1})
	if err == nil {
		err = out.Results[0].Err
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *deleteRig) fill(from, to int, lease int64) {
	r.t.Helper()
	for n := from; n < to; n++ {
		r.commit(attaching(n, lease))
	}
}

func attaching(n int, lease int64) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: numberedKey(n), Lease: lease}}
}

func deleting(from, to int) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: numberedKey(from), RangeEnd: numberedKey(to)}}
}

func revoking(id int64) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: id}}
}

func branchOf(requests ...*pb.InternalRaftRequest) (ops []*pb.RequestOp) {
	for _, r := range requests {
		op := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: r.Txn}}
		if r.Put != nil {
			op.Request = &pb.RequestOp_RequestPut{RequestPut: r.Put}
		} else if r.DeleteRange != nil {
			op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r.DeleteRange}
		}
		ops = append(ops, op)
	}
	return ops
}

func branching(success, failure []*pb.RequestOp) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: success, Failure: failure}}
}

func TestDeleteLimit(t *testing.T) {
	r := newDeleteRig(t)
	for _, tc := range []struct {
		name    string
		request *pb.InternalRaftRequest
		refusal string
	}{
		{"at the limit", deleting(0, 500), ""},
		{"above the limit", deleting(0, 501), "deletes 501 keys"},
		{"the limit is named", deleting(0, 1000), "the limit is 498 such keys"},
		{"ranges add up", branching(branchOf(deleting(0, 300), deleting(700, 1000)), nil), "deletes 600 keys"},
		{"overlapping ranges count once", branching(branchOf(deleting(100, 500), deleting(0, 400), deleting(7, 9)), nil), ""},
		{"branches do not add up", branching(branchOf(deleting(0, 500)), branchOf(deleting(500, 1000))), ""},
		{"failure branch", branching(nil, branchOf(deleting(0, 700))), "deletes 700 keys"},
		{"nested", branching(branchOf(deleting(0, 300), branching(nil, branchOf(deleting(300, 800)))), nil), "deletes 800 keys"},
		{"large lease", revoking(1), "lease 0000000000000001 would delete 600 keys"},
		{"small lease", revoking(2), ""},
		{"unknown lease", revoking(3), ""},
		{"new key for a large lease", attaching(700, 1), "would delete 601 keys"},
		{"the same, nested", branching(nil, branchOf(branching(branchOf(attaching(700, 1)), nil))), "another lease"},
		{"key that the lease has", attaching(5, 1), ""},
		{"new key for a small lease", attaching(700, 2), ""},
	} {
		held, err := r.Admit(t.Context(), r.machine.View, tc.request)
		r.Release(held)
		refused := status.Code(err) == codes.ResourceExhausted && strings.Contains(err.Error(), tc.refusal)
		if tc.refusal == "" && err != nil || tc.refusal != "" && !refused {
			t.Errorf("%s: %v, want %q", tc.name, err, tc.refusal)
		}
	}
	if !r.inFlight.TryAcquire(r.budget) {
		t.Error("a part of the budget was not released")
	}
}

func TestDeletesWithinTheBudgetAreNeverRefused(t *testing.T) {
	r := newDeleteRig(t)
	r.Available = func(int64) int64 { return 0 }
	if _, err := r.Admit(t.Context(), r.machine.View, deleting(0, 100)); err != nil {
		t.Error(err)
	}
}

func TestLargeDeleteIsCheckedAgainstTheCurrentHeap(t *testing.T) {
	r := newDeleteRig(t)
	r.collect = func() { r.Available = func(int64) int64 { return memoryToDelete(200) } }
	if _, err := r.Admit(t.Context(), r.machine.View, deleting(0, 300)); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("got %v, want a refusal", err)
	}
}

// A large delete waits for the one before it, and is counted after the wait. Small writes do not wait.
func TestLargeDeletesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDeleteRig(t)
		held, err := r.Admit(t.Context(), r.machine.View, deleting(0, 400))
		if err != nil {
			t.Fatal(err)
		}
		second := make(chan error, 1)
		go func() {
			_, err := r.Admit(t.Context(), r.machine.View, deleting(950, 2000))
			second <- err
		}()
		synctest.Wait()
		if len(second) > 0 {
			t.Fatalf("the second delete did not wait: %v", <-second)
		}
		for _, small := range []*pb.InternalRaftRequest{attaching(1, 2), deleting(0, 10), revoking(2)} {
			if _, err := r.Admit(t.Context(), r.machine.View, small); err != nil {
				t.Errorf("%v: %v", small, err)
			}
		}
		r.fill(1000, 1500, 0)
		r.Release(held)
		if err := <-second; status.Code(err) != codes.ResourceExhausted {
			t.Errorf("a delete whose range grew beyond the limit: %v", err)
		}
	})
}

func TestRefusalHidesTheLeaseFromOtherUsers(t *testing.T) {
	r := newDeleteRig(t)
	v := *r.machine.View()
	users := *v.Auth
	users.Enabled, v.Auth = true, &users
	request := revoking(1)
	request.Header = &pb.RequestHeader{Username: "ann"}
	if _, err := r.Admit(t.Context(), func() *apply.View { return &v }, request); !errors.Is(err, apply.ErrPermissionDenied) {
		t.Errorf("got %v, want %v", err, apply.ErrPermissionDenied)
	}
}

// With a live heap of 95 MiB and ulimit -d at 512 MiB, a member survives a delete of 550,000 small keys, and not one of 1,000,000.
func TestDeleteUnderADataLimit(t *testing.T) {
	if got := mappableForDelete(512<<20, 95<<20); got < memoryToDelete(550_000) || got >= memoryToDelete(700_000) {
		t.Errorf("a delete may take %d MiB", got>>20)
	}
	if got := mappableForDelete(math.MaxInt64, 95<<20); got < 1<<60 {
		t.Errorf("without a limit a delete may take only %d bytes", got)
	}
}

func TestStateIsLostWhileDeleteWaits(t *testing.T) {
	r := newDeleteRig(t)
	next := r.machine.View()
	viewOnce := func() (v *apply.View) {
		v, next = next, nil
		return v
	}
	if _, err := r.Admit(t.Context(), viewOnce, deleting(0, 50)); !errors.Is(err, raftnode.ErrNotReady) {
		t.Errorf("got %v, want %v", err, raftnode.ErrNotReady)
	}
	if !r.inFlight.TryAcquire(r.budget) {
		t.Error("a part of the budget was not released")
	}
}
