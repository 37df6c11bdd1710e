package apply

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/wire/compression"
	"github.com/quorumkv/quorumkv/storage/backend"
)

var largeValue = strings.Repeat("large ", 1000)

// compressed compresses any request, whatever the level.
func compressed(t testing.TB, r *pb.InternalRaftRequest) []byte {
	t.Helper()
	request, ok := compression.Append(nil, compressedPrefix, mustMarshal(r))
	if !ok {
		t.Fatal("the request does not shrink")
	}
	return request
}

func (r *rig) command(request []byte) Command {
	id := r.self
	id.Counter = r.next
	r.next++
	return Command{ID: id, Request: request}
}

func (r *rig) commitEncoded(request []byte) Result {
	r.t.Helper()
	return r.commitBatch([]Command{r.command(request)})[0]
}

// newestRowIsPlain flushes, and reports whether the newest row has largeValue as it is.
func (r *rig) newestRowIsPlain() (plain bool) {
	r.t.Helper()
	r.flush()
	err := r.db.Read(func(tx *bbolt.Tx) error {
		_, row := tx.Bucket(backend.Key).Cursor().Last()
		plain = bytes.Contains(row, []byte(largeValue))
		return nil
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return plain
}

// TestCompressionNeedsItsLevel: below it, older builds take part, which read neither compressed requests nor compressed rows.
func TestCompressionNeedsItsLevel(t *testing.T) {
	r, put := newRig(t, RequestID{Member: 1, Epoch: 1}), putOf("k", largeValue)
	for level := range MaxLevel + 1 {
		r.raise(level)
		enabled, want := level >= levelCompression, ErrMalformedRequest
		if enabled {
			want = nil
		}
		proposed := r.m.View().Compress(mustMarshal(put))
		if IsCompressed(proposed) != enabled || ExpandedSize(proposed) != len(mustMarshal(put)) {
			t.Errorf("level %d: a request of %d bytes is proposed, which counts as %d", level, len(proposed), ExpandedSize(proposed))
		}
		for _, request := range [][]byte{compressed(t, put), EnableCompressionRequest()} {
			if err := r.commitEncoded(request).Err; err != want {
				t.Errorf("level %d, kind %d: %v, want %v", level, request[1], err, want)
			}
		}
		if r.commit(put); r.newestRowIsPlain() == enabled {
			t.Errorf("level %d: the row is compressed: %t", level, !enabled)
		}
	}
}

// TestCompressionChangesNoOutcome: a replica's state and history hash do not depend on whether a request was compressed.
func TestCompressionChangesNoOutcome(t *testing.T) {
	swap := &pb.InternalRaftRequest{Txn: &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: []byte("k"), Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: []byte(largeValue)}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{
			RequestPut: &pb.PutRequest{Key: []byte("k"), Value: []byte(largeValue + "!"), PrevKv: true},
		}}},
	}}
	var hashes []uint64
	for _, encode := range []func(*pb.InternalRaftRequest) []byte{
		func(r *pb.InternalRaftRequest) []byte { return mustMarshal(r) },
		func(r *pb.InternalRaftRequest) []byte { return compressed(t, r) },
	} {
		r := newRig(t, RequestID{Member: 1, Epoch: 1})
		r.raise(levelCompression)
		r.commitEncoded(encode(putOf("k", largeValue)))
		r.flush()
		r.reopen()
		got := r.commitEncoded(encode(swap)).Response.Txn
		if !got.GetSucceeded() || string(got.Responses[0].GetResponsePut().GetPrevKv().GetValue()) != largeValue {
			t.Errorf("the transaction did not see the value: succeeded %t", got.GetSucceeded())
		}
		hashes = append(hashes, r.m.HistoryHash())
	}
	if hashes[0] != hashes[1] {
		t.Errorf("history hashes %x", hashes)
	}
}

func TestCompressedRequestNeedsPermission(t *testing.T) {
	r := withUsers(t)
	r.raise(levelCompression)
	for user, want := range map[string]error{"": ErrNoName, "ann": ErrPermissionDenied, "root": nil} {
		put := putOf("not for ann", largeValue)
		if user != "" {
			put = byUser(user, put)
		}
		request := r.m.View().Compress(mustMarshal(put))
		if err := r.commitEncoded(request).Err; err != want || !IsCompressed(request) {
			t.Errorf("user %q: %v, want %v", user, err, want)
		}
	}
}

// TestMalformedCompressedRequest: such a request fails on every member, and neither stops a member nor takes its memory.
func TestMalformedCompressedRequest(t *testing.T) {
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	r.raise(levelCompression)
	good := compressed(t, putOf("k", largeValue))
	noRequest, _ := compression.Append(nil, compressedPrefix, make([]byte, 2000))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for name, request := range map[string][]byte{
		"empty":           compressedPrefix,
		"cut short":       good[:len(good)-1],
		"too long":        binary.AppendUvarint(slices.Clone(compressedPrefix), 16*compression.MaxBytes),
		"no request":      noRequest,
		"another request": compressed(t, addUserOf(largeValue)),
	} {
		if err := r.commitEncoded(request).Err; err != ErrMalformedRequest {
			t.Errorf("%s: %v", name, err)
		}
	}
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 8*compression.MaxBytes {
		t.Errorf("%d bytes were allocated", allocated)
	}
	if request := r.m.View().Compress(mustMarshal(addUserOf(largeValue))); IsCompressed(request) {
		t.Error("a request about users was compressed")
	}
}

// TestCompressedEntriesWaitForAFlush: raft bounds a batch of entries by their compressed size, so the machine has to bound their expansion.
func TestCompressedEntriesWaitForAFlush(t *testing.T) {
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	r.raise(levelCompression)
	index, term := r.m.Applied()
	var entries []*raftpb.Entry
	for i := range uint64(10) {
		entries = append(entries, entry(index+1+i, term, EncodeBatch([]Command{r.command(compressed(t, putOf("k", largeValue)))})))
	}
	limit := &Backlog{Ops: 1000, Bytes: len(largeValue)}
	for _, want := range []uint64{3, 6, 9, 10} {
		applied, _ := r.m.Applied()
		out, err := r.m.ApplyWithin(entries[applied-index:], r.self, limit)
		if err != nil || out.View.Index != index+want {
			t.Fatalf("%d entries are applied, %v; want %d", r.m.index-index, err, want)
		}
		r.flush()
	}
}

// TestRefoundKeepsCompression: the compressed rows stay, so older builds must refuse the new cluster too.
func TestRefoundKeepsCompression(t *testing.T) {
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	r.raise(levelCompression)
	r.commit(putOf("k", largeValue))
	if err := r.m.Refound(testCluster, testMembers[:1]); err != nil {
		t.Fatal(err)
	}
	r.reopen()
	if v := r.m.View(); !v.Compresses() || len(v.Roster.Seats) != 1 || !strings.Contains(r.past(), "large large") {
		t.Errorf("roster %+v", v.Roster)
	}
}
