package apply

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Deferred reads give the same responses as reads during the apply, although the store has moved on when they run.
func TestDeferredReadsGiveTheSameResponses(t *testing.T) {
	self, deferred := RequestID{Member: 1}, 0
	for seed := range uint64(6) {
		entries := (&generator{Rand: rand.New(rand.NewPCG(seed, 0))}).history(150)
		plain, deferring := newRig(t, self), newRig(t, self)
		deferring.m.DeferReadsBeyond(1 + int(seed%3)*keyReadBytes)
		want, got := plain.replay(entries), deferring.replay(entries)
		for i, r := range got {
			if d := r.Response.Deferred; d != nil {
				deferred++
				if err := d.Complete(); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
			if got, want := printResult(r), printResult(want[i]); got != want {
				t.Fatalf("seed %d: got\n%swant\n%s", seed, got, want)
			}
		}
		if plain.m.HistoryHash() != deferring.m.HistoryHash() {
			t.Errorf("seed %d: deferring reads changed the history hash", seed)
		}
	}
	if deferred < 20 {
		t.Errorf("only %d responses had deferred reads", deferred)
	}
}

const (
	bulkKeys       = 100
	bulkValueBytes = 100 << 10
	bulkBytes      = bulkKeys * bulkValueBytes
)

var bulkRange = &pb.RangeRequest{Key: []byte("bulk/"), RangeEnd: []byte("bulk0")}

func bulkKey(i int) []byte { return fmt.Appendf(nil, "bulk/%03d", i) }

// bulkRig has large values that are only in bbolt.
func bulkRig(t *testing.T) *rig {
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	for i := range bulkKeys {
		r.commit(putOf(string(bulkKey(i)), strings.Repeat("v", bulkValueBytes)))
	}
	r.flush()
	r.reopen()
	return r
}

func allocatedBy(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func txnOf(ops ...*pb.RequestOp) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: ops}}
}

// An apply reads no more for responses than its budget, whatever they contain.
func TestApplyDefersLargeResponses(t *testing.T) {
	var gets, puts []*pb.RequestOp
	for i := range bulkKeys {
		gets = append(gets, &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: bulkKey(i)}}})
		puts = append(puts, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: bulkKey(i), PrevKv: true}}})
	}
	for name, req := range map[string]*pb.InternalRaftRequest{
		"range":  txnOf(&pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: bulkRange}}),
		"gets":   txnOf(gets...),
		"puts":   txnOf(puts...),
		"delete": {DeleteRange: &pb.DeleteRangeRequest{Key: bulkRange.Key, RangeEnd: bulkRange.RangeEnd, PrevKv: true}},
	} {
		t.Run(name, func(t *testing.T) {
			const budget = bulkBytes / 10
			r := bulkRig(t)
			r.m.DeferReadsBeyond(budget)
			var result Result
			if n := allocatedBy(func() { result = r.commit(req)[0] }); n > 2*budget*testkit.AllocationFactor {
				t.Fatalf("the apply allocated %d bytes with a budget of %d", n, budget)
			}
			d := result.Response.Deferred
			if size := d.Size(); size.Encoded < bulkBytes-2*budget {
				t.Errorf("the deferred reads have the size %+v", size)
			}
			if err := d.Complete(); err != nil || len(printResult(result)) < bulkBytes {
				t.Errorf("the complete response has %d bytes of text: %v", len(printResult(result)), err)
			}
			if next := r.commit(txnOf(gets[0]))[0]; next.Response.Deferred != nil {
				t.Error("the next apply has no budget")
			}
		})
	}
}

func TestCompactionOvertakesDeferredRead(t *testing.T) {
	r := bulkRig(t)
	r.m.DeferReadsBeyond(1)
	req := &pb.DeleteRangeRequest{Key: bulkRange.Key, RangeEnd: bulkRange.RangeEnd, PrevKv: true}
	resp := r.commit(&pb.InternalRaftRequest{DeleteRange: req})[0].Response
	r.commit(compactOf(resp.Revision))
	for !r.m.CompactStep() {
	}
	r.flush()
	if err := resp.Deferred.Complete(); !errors.Is(err, mvcc.ErrStaleView) {
		t.Errorf("got %v, want %v", err, mvcc.ErrStaleView)
	}
}

// Compares read no values unless their target is the value, and then hold one slice of them at a time.
func TestComparesReadOnlyWhatTheyNeed(t *testing.T) {
	r := bulkRig(t)
	for _, target := range []pb.Compare_CompareTarget{pb.Compare_VERSION, pb.Compare_CREATE, pb.Compare_MOD, pb.Compare_LEASE, pb.Compare_VALUE} {
		for _, end := range [][]byte{nil, bulkRange.RangeEnd} {
			c := &pb.Compare{Key: bulkKey(0), RangeEnd: end, Target: target, Result: pb.Compare_GREATER}
			limit := bulkValueBytes / 2
			switch target {
			case pb.Compare_LEASE:
				c.Result = pb.Compare_EQUAL
			case pb.Compare_VALUE:
				limit = bulkBytes / 10
			}
			req := &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Compare: []*pb.Compare{c}}}
			var result Result
			if n := allocatedBy(func() { result = r.commit(req)[0] }); n > limit || !result.Response.Txn.GetSucceeded() {
				t.Errorf("%v allocated %d bytes, want at most %d: %s", c, n, limit, printResult(result))
			}
			if cost := TxnCost(r.m.View().KV, req.Txn); (cost.Bytes > 0) != (target == pb.Compare_VALUE) {
				t.Errorf("%v has the estimated cost %+v", c, cost)
			}
		}
	}
}
