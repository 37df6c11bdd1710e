package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
)

// The large answer of these tests: each pair has a buffer of its own.
const (
	largePairs = 64
	largeBytes = largePairs * rangeBuffer
)

var everything = &pb.RangeRequest{Key: []byte("large/"), RangeEnd: []byte("large0")}

// scarceMemory is an edge with room for so many large answers at a time.
func scarceMemory(t *testing.T, answers float64) *edge {
	t.Helper()
	n := newSoloNode(t)
	for i := range largePairs {
		put := &pb.PutRequest{Key: fmt.Appendf(nil, "large/%02d", i), Value: make([]byte, rangeBuffer-256)}
		if _, err := n.Propose(t.Context(), &pb.InternalRaftRequest{Put: put}); err != nil {
			t.Fatal(err)
		}
	}
	n.flush(t)
	cfg := testConfig()
	cfg.responseMemory = int64(answers * largeBytes)
	return serve(t, n, cfg)
}

// slowConn is a client's connection that is not read while mu is held.
type slowConn struct {
	net.Conn
	mu *sync.Mutex
}

func (c slowConn) Read(b []byte) (int, error) {
	c.mu.Lock()
	//lint:ignore SA2001 it only waits
	c.mu.Unlock()
	return c.Conn.Read(b)
}

// slowReader asks for something large and stops reading. What it gets in the end arrives in answer once it reads again.
type slowReader struct {
	conn    *grpc.ClientConn
	socket  net.Conn
	stopped sync.Mutex // held while it does not read
	resume  func()
	answer  chan error
}

func (r *slowReader) pause() {
	r.stopped.Lock()
	r.resume = sync.OnceFunc(r.stopped.Unlock)
}

func (e *edge) slowReader(t *testing.T, ask func(context.Context, *grpc.ClientConn) error) *slowReader {
	t.Helper()
	r := &slowReader{answer: make(chan error, 1)}
	const window = 64 << 10 // fixed, and what a client gets that does not say how it goes on
	r.conn = e.dial(t, grpc.WithInitialWindowSize(window), grpc.WithInitialConnWindowSize(window),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			r.socket = conn
			return slowConn{conn, &r.stopped}, err
		}))
	if err := putOn(t, r.conn); err != nil { // it is connected
		t.Fatal(err)
	}
	held := e.api.responses.Reserved()
	r.pause()
	t.Cleanup(r.resume) // or its connection could not be closed
	go func() { r.answer <- ask(testContext(t), r.conn) }()
	testkit.Eventually(t, "the answer holds memory", func() bool { return e.api.responses.Reserved() > held })
	return r
}

func rangeAll(ctx context.Context, conn *grpc.ClientConn) error {
	resp, err := pb.NewKVClient(conn).Range(ctx, everything)
	if err == nil && len(resp.Kvs) != largePairs {
		err = fmt.Errorf("%d pairs", len(resp.Kvs))
	}
	return err
}

// allowOneWaiter lets only the first call wait for a budget.
func allowOneWaiter(b *limits.Budget) { b.QueueLimit = func() (int, int64) { return 1, 0 } }

// waitingFor starts a call, and returns once it waits for a budget.
func waitingFor(t *testing.T, b *limits.Budget, call func() error) <-chan error {
	t.Helper()
	before, done := b.Queued(), make(chan error, 1)
	go func() { done <- call() }()
	testkit.Eventually(t, "the call waits for memory", func() bool { return b.Queued() > before })
	return done
}

// Clients that ask for much and read slowly get no more memory than there is for them. Others wait, hear that too many are waiting,
// or are served as ever. What was held is given back, also by a client that vanishes in the middle.
func TestSlowReadersLeaveTheMemberItsMemory(t *testing.T) {
	e := scarceMemory(t, 2.5)
	allowOneWaiter(e.api.responses)
	patient, vanishing := e.slowReader(t, rangeAll), e.slowReader(t, rangeAll)

	late := e.dial(t)
	third := waitingFor(t, e.api.responses, func() error { return rangeAll(testContext(t), late) })
	for range 3 {
		err := rangeAll(testContext(t), late)
		if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "etcdserver: too many requests: the memory budget") {
			t.Errorf("a fourth large answer: %v", err)
		}
		if held := e.api.responses.Reserved(); held > e.api.responses.Size() {
			t.Errorf("answers hold %d bytes of %d", held, e.api.responses.Size())
		}
	}
	if err := putOn(t, late); err != nil {
		t.Errorf("a put: %v", err)
	}
	if _, err := pb.NewKVClient(late).Range(testContext(t), &pb.RangeRequest{Key: []byte("large/01")}); err != nil {
		t.Errorf("a small answer: %v", err)
	}
	_, metrics := fetch(t, httpClient(t, false), "http://"+e.addr+"/metrics")
	if want := "quorumkv_answers_refused_total 3\n"; !strings.Contains(metrics, want) {
		t.Errorf("metrics lack %s", want)
	}

	vanishing.socket.Close()
	if err := <-third; err != nil {
		t.Errorf("once a slow client is gone: %v", err)
	}
	patient.resume()
	if err := <-patient.answer; err != nil {
		t.Errorf("the slow client: %v", err)
	}
	testkit.Eventually(t, "all is given back", func() bool { return e.api.responses.Reserved() == 0 })
}

// An answer that is larger than all the room passes, also beside others, but only one such at a time.
func TestOneAnswerIsNeverTooLarge(t *testing.T) {
	e := scarceMemory(t, 0.1)
	slow := e.slowReader(t, rangeAll)
	next := waitingFor(t, e.api.responses, func() error { return rangeAll(testContext(t), e.dial(t)) })
	slow.resume()
	for _, answer := range []<-chan error{slow.answer, next} {
		if err := <-answer; err != nil {
			t.Error(err)
		}
	}
	testkit.Eventually(t, "all is given back", func() bool { return e.api.responses.Reserved() == 0 })
}

// Every call with a large response waits for its memory, and holds it until the client has read the response.
func TestEveryLargeAnswerIsCounted(t *testing.T) {
	descending := &pb.RangeRequest{Key: everything.Key, RangeEnd: everything.RangeEnd, SortOrder: pb.RangeRequest_DESCEND}
	txn := func(ops ...*pb.RequestOp) func(context.Context, *grpc.ClientConn) error {
		return func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := pb.NewKVClient(conn).Txn(ctx, &pb.TxnRequest{Success: ops})
			return err
		}
	}
	for name, ask := range map[string]func(context.Context, *grpc.ClientConn) error{
		"sorted": func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := pb.NewKVClient(conn).Range(ctx, descending)
			return err
		},
		"transaction that reads":  txn(rangeOp(everything)),
		"transaction that writes": txn(putOp(&pb.PutRequest{Key: []byte("k")}), rangeOp(everything)),
		"deleted pairs": func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := pb.NewKVClient(conn).DeleteRange(ctx, &pb.DeleteRangeRequest{
				Key: everything.Key, RangeEnd: everything.RangeEnd, PrevKv: true,
			})
			return err
		},
		"stream": drainRangeStream,
	} {
		t.Run(name+" waits", func(t *testing.T) {
			e := scarceMemory(t, 16)
			taken := reserveAll(t, e)
			done := waitingFor(t, e.api.responses, func() error { return ask(testContext(t), e.dial(t)) })
			for _, r := range taken {
				r.Release()
			}
			if err := <-done; err != nil {
				t.Error(err)
			}
			testkit.Eventually(t, "all is given back", func() bool { return e.api.responses.Reserved() == 0 })
		})
		t.Run(name, func(t *testing.T) {
			e := scarceMemory(t, 4)
			slow := e.slowReader(t, ask)
			slow.resume()
			if err := <-slow.answer; err != nil {
				t.Error(err)
			}
			testkit.Eventually(t, "all is given back", func() bool { return e.api.responses.Reserved() == 0 })
		})
	}
}

// An answer through the gateway counts until its client has read the JSON, however many ask at once.
func TestLargeAnswersThroughTheGateway(t *testing.T) {
	const times = 6 // more than the system takes for a client that does not read
	e := scarceMemory(t, 2*times*responseCopies*limits.InProcessCopies)
	const clients = 5
	var slow []net.Conn
	for range clients {
		body := `{"success":[` + strings.Repeat(`{"request_range":{"key":"bGFyZ2Uv","range_end":"bGFyZ2Uw"}},`, times-1) +
			`{"request_range":{"key":"bGFyZ2Uv","range_end":"bGFyZ2Uw"}}]}`
		slow = append(slow, e.connect(t, fmt.Sprintf("POST /v3/kv/txn HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", len(body), body)))
	}
	testkit.Eventually(t, "some clients wait", func() bool { return e.api.responses.Queued() > 0 })
	served := make(chan net.Conn, clients)
	for _, conn := range slow {
		go func() {
			status := make([]byte, len("HTTP/1.1 200"))
			if _, err := io.ReadFull(conn, status); err != nil || string(status) != "HTTP/1.1 200" {
				t.Errorf("%s, %v", status, err)
			}
			served <- conn
		}()
	}
	for range clients {
		conn := <-served
		if held := e.api.responses.Reserved(); held == 0 || held > e.api.responses.Size() {
			t.Errorf("responses hold %d bytes of %d", held, e.api.responses.Size())
		}
		conn.Close()
	}
	testkit.Eventually(t, "all is given back", func() bool { return e.api.responses.Reserved() == 0 })
}

// A read that waits holds no view of the store, which would pin old revisions. It returns the state after the wait, however much that has grown.
func TestReadStartsAgainAfterItsWait(t *testing.T) {
	e := scarceMemory(t, 8)
	taken, kv := reserveAll(t, e), pb.NewKVClient(e.dial(t))
	var resp *pb.RangeResponse
	done := waitingFor(t, e.api.responses, func() (err error) {
		resp, err = kv.Range(testContext(t), everything)
		return err
	})
	if _, err := kv.Put(testContext(t), &pb.PutRequest{Key: []byte("large/new"), Value: make([]byte, largeBytes/4)}); err != nil {
		t.Fatal(err)
	}
	for _, r := range taken {
		r.Release()
	}
	if err := <-done; err != nil || len(resp.Kvs) != largePairs+1 {
		t.Errorf("%d pairs, %v", len(resp.GetKvs()), err)
	}
	testkit.Eventually(t, "all is given back", func() bool { return e.api.responses.Reserved() == 0 })
}

func TestResponseThatCannotFitIsRefused(t *testing.T) {
	e := scarceMemory(t, 0.1)
	e.api.responses.Available = func(int64) int64 { return largeBytes / 2 }
	ctx, conn := testContext(t), e.dial(t)
	kv := pb.NewKVClient(conn)
	before := e.api.node.Status().Applied
	for name, err := range map[string]error{
		"range":       rangeAll(ctx, conn),
		"delete":      errorOf(kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: everything.Key, RangeEnd: everything.RangeEnd, PrevKv: true})),
		"transaction": errorOf(kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{putOp(&pb.PutRequest{Key: []byte("k")}), rangeOp(everything)}})),
	} {
		if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "this member has 1 MiB available") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if applied := e.api.node.Status().Applied; applied != before || e.api.responses.Reserved() != 0 {
		t.Errorf("refused requests left %d entries in the Raft log and hold %d bytes", applied-before, e.api.responses.Reserved())
	}
	if _, err := kv.Range(ctx, &pb.RangeRequest{Key: everything.Key, RangeEnd: everything.RangeEnd, Limit: largePairs / 4}); err != nil {
		t.Errorf("a range that fits: %v", err)
	}
}

func TestRefusedDeleteIsNotProposed(t *testing.T) {
	n := newSoloNode(t)
	n.fill(t, "k", 1000, 1)
	deleting := func(keys int) *pb.InternalRaftRequest {
		return &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: fmt.Appendf(nil, "k%05d", keys)}}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m := newMember(func(func()) { cancel() }, new(DefaultConfig()), limits.NewQuota(-1, defaultRequestBytes, hclog.NewNullLogger()))
	memory := n.View().Deletions(deleting(500)).Memory()
	m.deletes = limits.NewDeleteLimit(memory)
	m.deletes.Available = func(int64) int64 { return memory }
	m.publish(raftnode.Status{}, n.View())
	if _, err := m.Propose(ctx, deleting(1000)); status.Code(rpc.ToStatus(err)) != codes.ResourceExhausted || ctx.Err() != nil {
		t.Errorf("got %v; reached the Raft loop: %t", err, ctx.Err() != nil)
	}
	if got := counted(t, m.deletes.Refusals); got != 1 {
		t.Errorf("the metric counts %v refusals, want 1", got)
	}
	if _, err := m.Propose(ctx, deleting(500)); !errors.Is(err, context.Canceled) {
		t.Errorf("a delete that fits must be proposed: %v", err)
	}
	if a, err := m.deletes.Admit(testContext(t), m.View, deleting(500)); err != nil || a.Held == 0 {
		t.Errorf("the next delete reserved %d bytes, so the budget was not released: %v", a.Held, err)
	}
}
