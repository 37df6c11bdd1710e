package apply

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/compression"
)

// Raft bounds a batch of entries by their size, so the machine has to bound what small entries store.
func TestSmallEntriesWithLargeEffectsWaitForAFlush(t *testing.T) {
	const count, size = 10, 20_000
	large := strings.Repeat("v", size)
	keep := &pb.PutRequest{Key: []byte("k"), IgnoreValue: true}
	inTxn := func(op *pb.RequestOp) *pb.TxnRequest { return &pb.TxnRequest{Success: []*pb.RequestOp{op}} }
	txn := inTxn(&pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: keep}})
	nested := inTxn(&pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: txn}})
	for name, request := range map[string]func(i int) *pb.InternalRaftRequest{
		"put":                func(int) *pb.InternalRaftRequest { return &pb.InternalRaftRequest{Put: keep} },
		"transaction":        func(int) *pb.InternalRaftRequest { return &pb.InternalRaftRequest{Txn: txn} },
		"nested transaction": func(int) *pb.InternalRaftRequest { return &pb.InternalRaftRequest{Txn: nested} },
		"large roles":        func(i int) *pb.InternalRaftRequest { return permitOf(fmt.Sprint(i), "k", "") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, RequestID{Member: 1, Epoch: 1})
			r.raise(levelUsers)
			r.commit(putOf("k", large))
			for i := range count {
				r.commit(addRoleOf(fmt.Sprint(i)), permitOf(fmt.Sprint(i), large, ""))
			}
			r.flush()
			index, term := r.m.Applied()
			var entries []*raftpb.Entry
			for i := range count {
				entries = append(entries, entry(index+1+uint64(i), term, EncodeBatch([]Command{r.command(mustMarshal(request(i)))})))
			}
			appliesUpTo := func(want uint64) {
				t.Helper()
				out, err := r.m.ApplyWithin(entries[r.m.index-index:], r.self, &Backlog{Ops: 1000, Bytes: size})
				if err != nil || out.View.Index != index+want {
					t.Fatalf("%d entries are applied, %v; want %d", r.m.index-index, err, want)
				}
			}
			for _, want := range []uint64{3, 6, 9} {
				appliesUpTo(want)
				if b := r.m.Backlog(); b.Bytes < 3*size {
					t.Fatalf("a backlog of %d bytes would not start the flush that the entries wait for", b.Bytes)
				}
				r.flushStep(nil)
				appliesUpTo(want) // the sealed changes are still in memory
				r.flushStep(env.ErrNoSpace)
				appliesUpTo(want)
				r.flush()
			}
			appliesUpTo(count)
		})
	}
}

func TestPutsDoNotWaitForTheFlushOfALargeDelete(t *testing.T) {
	limit := &Backlog{Ops: 1000, Bytes: 1000}
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	for i := range 10 {
		r.commit(putOf(fmt.Sprintf("k%0*d", limit.Bytes, i), "v"))
	}
	r.flush()
	r.commit(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}})
	applies := func(value string) bool {
		t.Helper()
		index, term := r.m.Applied()
		put := entry(index+1, term, EncodeBatch([]Command{r.command(mustMarshal(putOf("other", value)))}))
		out, err := r.m.ApplyWithin([]*raftpb.Entry{put}, r.self, limit)
		if err != nil {
			t.Fatal(err)
		}
		return out.View.Index > index
	}
	for _, step := range []struct {
		when string
		next func()
	}{
		{"before the flush", func() { r.flushStep(nil) }},
		{"during the flush", func() { r.flushStep(env.ErrNoSpace) }},
		{"after a failed flush", r.flush},
	} {
		if !applies("v") {
			t.Errorf("a put waits %s", step.when)
		}
		step.next()
	}
	if large := strings.Repeat("v", backlogsInMemory*limit.Bytes); !applies(large) || applies("v") {
		t.Error("after the flush of the delete, the limit is not the same as before")
	}
}

// Every change encodes the whole user or role. Keeping all these versions until the flush would take quadratic memory.
func TestOnlyTheNewestVersionOfAUserOrRoleIsKept(t *testing.T) {
	const count, size = 300, 1000
	name := func(i int) string { return fmt.Sprintf("%0*d", size, i) }
	for kind, request := range map[string]func(i int) *pb.InternalRaftRequest{
		"role": func(i int) *pb.InternalRaftRequest { return permitOf("role", name(i), "") },
		"user": func(i int) *pb.InternalRaftRequest { return grantRoleOf("user", name(i)) },
	} {
		t.Run(kind, func(t *testing.T) {
			r := newRig(t, RequestID{Member: 1, Epoch: 1})
			r.raise(levelUsers)
			r.commit(addUserOf("user"), addRoleOf("role"))
			var requests []*pb.InternalRaftRequest
			for i := range count {
				r.commit(addRoleOf(name(i)))
				requests = append(requests, request(i))
			}
			r.flush()
			before := heapAfterCollection()
			r.commit(requests...)
			if grown := heapAfterCollection() - before; grown > 10*count*size {
				t.Errorf("a %s of %d bytes takes %d bytes of memory", kind, count*size, grown)
			}
			if b := r.m.Backlog(); b.Bytes < count*size || b.Bytes > 2*count*size {
				t.Errorf("a %s of %d bytes makes a backlog of %d bytes", kind, count*size, b.Bytes)
			}
		})
	}
}

// A flush that finds the disk full must not bring back a version that was replaced or deleted meanwhile.
func TestFailedFlushKeepsTheNewestUsersAndRoles(t *testing.T) {
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	r.raise(levelUsers)
	r.commit(addRoleOf("same"), addUserOf("same"), addRoleOf("changed"), addRoleOf("deleted"))
	r.flushStep(nil)
	r.commit(permitOf("changed", "k", ""), &pb.InternalRaftRequest{AuthRoleDelete: &pb.AuthRoleDeleteRequest{Role: "deleted"}})
	r.flushStep(env.ErrNoSpace)
	r.flush()
	if b := r.m.Backlog(); b != (Backlog{}) {
		t.Errorf("backlog after the flush: %+v", b)
	}
	r.reopen()
	a := r.m.View().Auth
	if got := fmt.Sprint(a.Users(), a.Roles()); got != "[same] [changed same]" || len(a.Role("changed").Permissions()) != 1 {
		t.Errorf("users and roles after a restart: %s", got)
	}
}

// The budgets count what a command stores, so the state must not keep the rest of its entry in memory.
func TestStateDoesNotKeepRaftEntries(t *testing.T) {
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	r.raise(levelUsers)
	leased := &pb.PutRequest{Key: []byte("leased"), Value: []byte("v"), Lease: 1}
	for _, request := range []*pb.InternalRaftRequest{
		putOf("k", "v"), putOf("empty", ""), {Put: &pb.PutRequest{Key: []byte("k"), IgnoreValue: true}}, grantOf(1, 10),
		{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: leased}}}}},
		{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("k")}},
		addUserOf("user"), addRoleOf("role"), permitOf("role", "a", "b"), grantRoleOf("user", "role"),
	} {
		data := slices.Grow(EncodeBatch([]Command{r.command(mustMarshal(request))}), 1<<10)
		kept := weak.Make(&data[0])
		if err := r.replay([]*raftpb.Entry{entry(r.m.index+1, r.m.term, data)})[0].Err; err != nil {
			t.Fatal(err)
		}
		// A collection that preempts a goroutine scans its frame conservatively, and may keep garbage.
		for collections := 0; kept.Value() != nil; collections++ {
			if runtime.GC(); collections == 100 {
				t.Fatalf("the entry with %v stays in memory", request)
			}
		}
	}
}

func TestTombstonesAreBoundedWhateverDeletesThem(t *testing.T) {
	const count, size = 10, 10_000
	for name, c := range map[string]struct {
		keys    int // of each delete
		padding int
		applied uint64
	}{
		"one long key":           {keys: 1, applied: 1 + backlogsInMemory},
		"compressed transaction": {keys: 2, padding: size, applied: 1},
	} {
		r := newRig(t, RequestID{Member: 1, Epoch: 1})
		r.raise(levelCompression)
		for i := range count * c.keys {
			r.commit(putOf(fmt.Sprintf("%d/%0*d", i/c.keys, size, i), "v"))
		}
		r.flush()
		index, term := r.m.Applied()
		var entries []*raftpb.Entry
		for i := range uint64(count) {
			prefix := &pb.DeleteRangeRequest{Key: fmt.Appendf(nil, "%d/", i), RangeEnd: fmt.Appendf(nil, "%d0%*s", i, c.padding, "")}
			txn := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: prefix}}}}
			request := mustMarshal(&pb.InternalRaftRequest{Txn: txn})
			if compressed, ok := compression.Append(nil, compressedPrefix, request); ok { // as older members do
				request = compressed
			}
			entries = append(entries, entry(index+1+i, term, EncodeBatch([]Command{r.command(request)})))
		}
		if _, err := r.m.ApplyWithin(entries, r.self, &Backlog{Ops: 1000, Bytes: size}); err != nil || r.m.index != index+c.applied {
			t.Errorf("%s: %d entries are applied, %v; want %d", name, r.m.index-index, err, c.applied)
		}
	}
}
