package server

import (
	"bufio"
	"context"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/internal/limits"
)

// fill puts count keys with a prefix, in one entry.
func (n *soloNode) fill(t *testing.T, prefix string, count, valueBytes int) {
	t.Helper()
	for done := 0; done < count; {
		txn := &pb.TxnRequest{}
		for size := 0; done < count && size < 500<<10; done, size = done+1, size+valueBytes+100 {
			txn.Success = append(txn.Success, putOp(&pb.PutRequest{Key: fmt.Appendf(nil, "%s%05d", prefix, done), Value: make([]byte, valueBytes)}))
		}
		if _, err := n.Propose(t.Context(), &pb.InternalRaftRequest{Txn: txn}); err != nil {
			t.Fatal(err)
		}
	}
}

// tightMemory serves a node on a member that has only so many bytes available for responses and for requests.
func tightMemory(t *testing.T, n *soloNode, bytes int64) (*edge, pb.KVClient) {
	cfg := testConfig()
	cfg.responseMemory, cfg.requestMemory = bytes, bytes
	e := serve(t, n, cfg)
	e.api.responses.Available = func(int64) int64 { return bytes }
	e.api.requests.Available = e.api.responses.Available
	return e, pb.NewKVClient(e.dial(t))
}

// A request is refused if what it holds in memory exceeds what the member has, and only then.
func TestRequestsReserveWhatTheyHold(t *testing.T) {
	const available = 1 << 20
	n := newSoloNode(t)
	n.fill(t, "big/", 20, 100<<10)
	n.fill(t, "huge/", 1, 600<<10)
	n.fill(t, "small/", 10_000, 1)
	e, kv := tightMemory(t, n, available)
	ctx := testContext(t)
	big, small := &pb.RangeRequest{Key: []byte("big/"), RangeEnd: []byte("big0")}, &pb.RangeRequest{Key: []byte("small/"), RangeEnd: []byte("small0")}
	with := func(r, options *pb.RangeRequest) *pb.RangeRequest {
		proto.Merge(options, r)
		return options
	}
	get := func(r, options *pb.RangeRequest) error { return errorOf(kv.Range(ctx, with(r, options))) }
	each := func(op func(key []byte) *pb.RequestOp) error {
		txn := &pb.TxnRequest{}
		for i := range 20 {
			txn.Success = append(txn.Success, op(fmt.Appendf(nil, "big/%05d", i)))
		}
		return errorOf(kv.Txn(ctx, txn))
	}
	const up, down = pb.RangeRequest_ASCEND, pb.RangeRequest_DESCEND
	applied, huge := n.Status().Applied, []byte("huge/00000")
	for name, err := range map[string]error{
		"sorted small keys":    get(small, &pb.RangeRequest{KeysOnly: true, SortTarget: pb.RangeRequest_MOD}),
		"keys sorted by value": get(big, &pb.RangeRequest{KeysOnly: true, SortTarget: pb.RangeRequest_VALUE}),
		"small keys in a txn":  errorOf(kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{rangeOp(small)}})),
		"one get in a txn":     errorOf(kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{rangeOp(&pb.RangeRequest{Key: huge})}})),
		"put with prev_kv":     errorOf(kv.Put(ctx, &pb.PutRequest{Key: huge, PrevKv: true})),
		"delete with prev_kv":  errorOf(kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: huge, PrevKv: true})),
		"gets":                 each(func(key []byte) *pb.RequestOp { return rangeOp(&pb.RangeRequest{Key: key}) }),
		"puts with prev_kv":    each(func(key []byte) *pb.RequestOp { return putOp(&pb.PutRequest{Key: key, PrevKv: true}) }),
		"puts that keep values": each(func(key []byte) *pb.RequestOp {
			return putOp(&pb.PutRequest{Key: key, IgnoreValue: true})
		}),
	} {
		if status.Code(err) != codes.ResourceExhausted {
			t.Errorf("%s: got %v, want a refusal", name, err)
		}
	}
	if now := n.Status().Applied; now != applied {
		t.Errorf("%d refused writes reached the Raft log", now-applied)
	}
	for name, err := range map[string]error{
		"keys of large values": get(big, &pb.RangeRequest{KeysOnly: true}),
		"small keys":           get(small, &pb.RangeRequest{KeysOnly: true}),
		"last key":             get(big, &pb.RangeRequest{SortOrder: down, Limit: 1}),
		"oldest key":           get(small, &pb.RangeRequest{SortOrder: up, SortTarget: pb.RangeRequest_CREATE, Limit: 1}),
		"largest value":        get(big, &pb.RangeRequest{SortOrder: down, SortTarget: pb.RangeRequest_VALUE, Limit: 1}),
		"filter":               get(big, &pb.RangeRequest{MaxModRevision: 1}),
		"compare of values": errorOf(kv.Txn(ctx, &pb.TxnRequest{
			Compare: []*pb.Compare{{Key: big.Key, RangeEnd: big.RangeEnd, Target: pb.Compare_VALUE, Result: pb.Compare_GREATER}},
		})),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	body := `{"key":"c21hbGwv","range_end":"c21hbGww","limit":4000}`
	conn := e.connect(t, fmt.Sprintf("POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", len(body), body))
	if line, err := bufio.NewReader(conn).ReadString('\n'); !strings.Contains(line, " 429 ") {
		t.Errorf("small keys through the gateway: %q, %v", line, err)
	}
	conn.Close()
	testkit.Eventually(t, "all memory is released", func() bool { return e.api.responses.Reserved() == 0 && e.api.requests.Reserved() == 0 })
}

// A stream that has learned to send many small keys in one piece does not take as many large values.
func TestRangeStreamBoundsPieces(t *testing.T) {
	n := newSoloNode(t)
	n.fill(t, "a", 200, 1)
	n.fill(t, "b", 120, 100<<10)
	e, kv := tightMemory(t, n, 8*maxPieceBytes)
	stream, err := kv.RangeStream(testContext(t), &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte("c")}, grpc.MaxCallRecvMsgSize(2*maxPieceBytes))
	for keys := 0; err == nil && keys < 320; {
		var piece *pb.RangeStreamResponse
		piece, err = stream.Recv()
		keys += len(piece.GetRangeResponse().GetKvs())
		if size := proto.Size(piece); size > maxPieceBytes {
			t.Errorf("a piece has %d bytes", size)
		}
	}
	if err != nil {
		t.Error(err)
	}
	testkit.Eventually(t, "all memory is released", func() bool { return e.api.responses.Reserved() == 0 })
}

// The range of a write transaction may grow between its reservation and its apply.
func TestWriteResponseOutgrowsReservation(t *testing.T) {
	for available, want := range map[int64]codes.Code{8 << 20: codes.OK, 1 << 20: codes.Unknown} {
		n := newSoloNode(t)
		n.machine.DeferReadsBeyond(1)
		empty := n.View()
		n.fill(t, "big/", 20, 100<<10)
		e, _ := tightMemory(t, n, available)
		k, mem := &kvServer{api: e.api}, responseMemory{budget: e.api.responses}
		n.behind.Store(empty)
		resp, err := k.txn(testContext(t), &pb.TxnRequest{Success: []*pb.RequestOp{
			putOp(&pb.PutRequest{Key: []byte("k")}), rangeOp(&pb.RangeRequest{Key: []byte("big/"), RangeEnd: []byte("big0")}),
		}}, &mem)
		n.behind.Store(nil)
		switch {
		case status.Code(err) != want:
			t.Errorf("with %d bytes available: got %v, want %v", available, err, want)
		case err != nil && !strings.Contains(err.Error(), fmt.Sprint("the write was applied at revision ", n.View().KV.Revision())):
			t.Errorf("the error does not say that the write was applied: %v", err)
		case err == nil && (len(resp.Responses[1].GetResponseRange().GetKvs()) != 20 || mem.bytes < int64(responseCopies*proto.Size(resp))):
			t.Errorf("a response of %d bytes has a reservation of %d", proto.Size(resp), mem.bytes)
		}
		mem.release()
	}
}

// The reservation for a request through the gateway belongs to the HTTP handler. A larger one must replace it, and not wait for it.
func TestGatewayWriteResponseOutgrowsReservation(t *testing.T) {
	n := newSoloNode(t)
	n.machine.DeferReadsBeyond(1)
	n.fill(t, "big/", 10, 100<<10)
	smaller := n.View()
	n.fill(t, "big/", 20, 100<<10)
	e, _ := tightMemory(t, n, 1<<20) // both reservations are oversized
	e.api.responses.Available = func(int64) int64 { return 64 << 20 }
	k, mem := &kvServer{api: e.api}, responseMemory{budget: e.api.responses}
	defer mem.release()
	txn := func(ctx context.Context, _ string, _, _ any, _ *grpc.ClientConn, _ ...grpc.CallOption) error {
		md, _ := metadata.FromOutgoingContext(ctx)
		n.behind.Store(smaller)
		_, err := k.txn(metadata.NewIncomingContext(ctx, md), &pb.TxnRequest{Success: []*pb.RequestOp{
			putOp(&pb.PutRequest{Key: []byte("k")}), rangeOp(&pb.RangeRequest{Key: []byte("big/"), RangeEnd: []byte("big0")}),
		}}, &mem)
		return err
	}
	if err := e.api.callers.InterceptUnary(testContext(t), pb.KV_Txn_FullMethodName, nil, nil, nil, txn); err != nil {
		t.Fatal(err)
	}
	if held, want := e.api.responses.Reserved(), limits.InProcessCopies*mem.bytes; held != want {
		t.Errorf("the response holds %d bytes, want %d", held, want)
	}
}
