package server

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/server/internal/watchstream"
)

// watcherOf opens a raw stream.
func watcherOf(t *testing.T, e *edge, options ...grpc.DialOption) pb.Watch_WatchClient {
	t.Helper()
	ctx, cancel := context.WithCancel(testContext(t))
	t.Cleanup(cancel)
	stream, err := pb.NewWatchClient(e.dial(t, options...)).Watch(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return stream
}

func create(c *pb.WatchCreateRequest) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: c}}
}

func cancelWatch(id int64) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}}
}

var askProgress = &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}

// told is a response without what is the same in all of them.
func told(m *pb.WatchResponse) string {
	var b bytes.Buffer
	fmt.Fprintf(&b, "watch %d at %d", m.WatchId, m.Header.Revision)
	if m.Created {
		b.WriteString(" created")
	}
	if m.Canceled {
		fmt.Fprintf(&b, " canceled (%d, %q)", m.CompactRevision, m.CancelReason)
	}
	if m.Fragment {
		b.WriteString(" fragment")
	}
	for _, e := range m.Events {
		fmt.Fprintf(&b, "; %s %s=%s@%d", e.Type, e.Kv.Key, e.Kv.Value, e.Kv.ModRevision)
		if e.PrevKv != nil {
			fmt.Fprintf(&b, " was %s@%d", e.PrevKv.Value, e.PrevKv.ModRevision)
		}
	}
	return b.String()
}

func expect(t *testing.T, stream pb.Watch_WatchClient, want ...string) {
	t.Helper()
	for _, w := range want {
		m, err := stream.Recv()
		if err != nil {
			t.Fatalf("want %s: %v", w, err)
		}
		if got := told(m); got != w {
			t.Fatalf("got  %s\nwant %s", got, w)
		}
		if m.Header.ClusterId != testCluster || m.Header.MemberId != testMember || m.Header.RaftTerm != testTerm {
			t.Fatalf("header %v", m.Header)
		}
	}
}

func request(t *testing.T, stream pb.Watch_WatchClient, requests ...*pb.WatchRequest) {
	t.Helper()
	for _, r := range requests {
		if err := stream.Send(r); err != nil {
			t.Fatal(err)
		}
	}
}

// TestWatchReplies goes through what a client can ask of a stream; the texts are those of an etcd 3.7.
func TestWatchReplies(t *testing.T) {
	n := newSoloNode(t)
	e := serve(t, n, testConfig())
	c, ctx := e.client(t), testContext(t)
	put := func(key, value string) {
		t.Helper()
		if _, err := c.Put(ctx, key, value); err != nil {
			t.Fatal(err)
		}
	}
	put("a", "1") // 2
	put("a", "2") // 3
	put("b", "3") // 4
	stream := watcherOf(t, e)
	request(t, stream, &pb.WatchRequest{}, askProgress) // ignored both
	request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("a"), StartRevision: -1, RangeEnd: []byte("a")}))
	expect(t, stream, `watch -1 at 4 created canceled (0, "etcdserver: mvcc: required revision has been compacted")`)
	request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("b"), RangeEnd: []byte("a")}))
	expect(t, stream, `watch -1 at 4 created canceled (0, "mvcc: watcher range is empty")`)
	request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("a"), RangeEnd: []byte{0}, StartRevision: 2, PrevKv: true, WatchId: 1}))
	expect(t, stream, "watch 1 at 4 created",
		"watch 1 at 4; PUT a=1@2; PUT a=2@3 was 1@2; PUT b=3@4")
	request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("x"), WatchId: 1}))
	expect(t, stream, `watch -1 at 4 created canceled (0, "mvcc: duplicate watch ID provided on the WatchStream")`)
	request(t, stream, askProgress)
	expect(t, stream, "watch -1 at 4")
	request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("c"), Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}}))
	expect(t, stream, "watch 0 at 4 created")
	request(t, stream, cancelWatch(7), cancelWatch(1)) // there is no 7, and no answer
	expect(t, stream, `watch 1 at 4 canceled (0, "")`)
	put("c", "4")
	if _, err := c.Delete(ctx, "c"); err != nil {
		t.Fatal(err)
	}
	expect(t, stream, "watch 0 at 6; DELETE c=@6")
	if _, err := c.Compact(ctx, 4); err != nil {
		t.Fatal(err)
	}
	request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("a"), StartRevision: 3}))
	expect(t, stream, "watch 1 at 6 created", `watch 1 at 6 canceled (4, "etcdserver: mvcc: required revision has been compacted")`)
	request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("b"), StartRevision: 4, PrevKv: true}))
	expect(t, stream, "watch 2 at 6 created", "watch 2 at 6; PUT b=3@4")
	// Half a stream goes on.
	if err := stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	put("b", "5")
	expect(t, stream, "watch 2 at 7; PUT b=5@7 was 3@4")
}

// TestWatchClient follows a store through etcd's own client, with history in the file and in memory.
func TestWatchClient(t *testing.T) {
	n := newSoloNode(t)
	e := serve(t, n, testConfig())
	c, ctx := e.client(t), testContext(t)
	const events = 300
	value := string(make([]byte, 5000))
	for i := range events {
		if i == events/2 {
			n.flush(t)
		}
		if _, err := c.Put(ctx, fmt.Sprintf("k%d", i), value); err != nil {
			t.Fatal(err)
		}
	}
	next := int64(2)
	for r := range c.Watch(ctx, "k", clientv3.WithPrefix(), clientv3.WithRev(2), clientv3.WithProgressNotify()) {
		if err := r.Err(); err != nil {
			t.Fatal(err)
		}
		for _, ev := range r.Events {
			if ev.Kv.ModRevision != next || ev.Type != mvccpb.PUT {
				t.Fatalf("event %v, want revision %d", ev, next)
			}
			next++
		}
		if next == events+2 {
			return
		}
	}
	t.Fatalf("the watch ended at revision %d", next)
}

// A client that resumes after the header revision of any response misses no event, also when the history takes several responses.
func TestWatchHeaderRevision(t *testing.T) {
	e := serve(t, newSoloNode(t), testConfig())
	c, ctx := e.client(t), testContext(t)
	const last = 101
	for range last - 1 {
		if _, err := c.Put(ctx, "k", string(make([]byte, 10_000))); err != nil {
			t.Fatal(err)
		}
	}
	stream := watcherOf(t, e)
	request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("k"), StartRevision: 1}))
	nextResponse(t, stream)
	responses := 0
	for revision := int64(0); revision < last; responses++ {
		m := nextResponse(t, stream)
		if revision = m.Events[len(m.Events)-1].Kv.ModRevision; m.Header.Revision != revision {
			t.Fatalf("the events end at revision %d, and the header has %d", revision, m.Header.Revision)
		}
	}
	if responses < 2 {
		t.Fatal("the history fitted into one response")
	}
}

// Revisions that are applied together reach a watcher in separate responses, unless the watcher is behind.
func TestWatchResponsePerRevision(t *testing.T) {
	n := newSoloNode(t)
	e := serve(t, n, testConfig())
	put := func(key string) *pb.InternalRaftRequest {
		return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key)}}
	}
	puts := func(count int, key string) (requests []*pb.InternalRaftRequest) {
		for range count {
			requests = append(requests, put(key))
		}
		return requests
	}
	n.together(t, put("a"), put("b"))
	stream := watcherOf(t, e)
	request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("a"), RangeEnd: []byte("c"), StartRevision: 2}))
	expect(t, stream, "watch 0 at 3 created", "watch 0 at 3; PUT a=@2; PUT b=@3")
	request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("a"), RangeEnd: []byte("c")}))
	expect(t, stream, "watch 1 at 3 created")

	n.together(t, put("a"), &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("a"), RangeEnd: []byte("c")}}, put("x"))
	got := map[int64][]string{}
	for range 4 {
		m := nextResponse(t, stream)
		got[m.WatchId] = append(got[m.WatchId], told(m))
	}
	for id := range int64(2) {
		want := []string{fmt.Sprintf("watch %d at 4; PUT a=@4", id), fmt.Sprintf("watch %d at 5; DELETE a=@5; DELETE b=@5", id)}
		if !slices.Equal(got[id], want) {
			t.Fatalf("got  %q\nwant %q", got[id], want)
		}
	}
	request(t, stream, cancelWatch(1))
	expect(t, stream, `watch 1 at 6 canceled (0, "")`)

	for _, tc := range []struct {
		name           string
		events, others int
		merged         bool
	}{
		{"a large group commit", 500, 0, false},
		{"few events among many revisions", 3, 1500, false},
		{"far behind", 500, 1000, true},
	} {
		n.together(t, append(puts(tc.events, "a"), puts(tc.others, "x")...)...)
		responses := 0
		for events := 0; events < tc.events; responses++ {
			events += len(nextResponse(t, stream).Events)
		}
		if merged := responses < tc.events; merged != tc.merged {
			t.Errorf("%s: %d events in %d responses", tc.name, tc.events, responses)
		}
	}

	const watchers, events = 100, 50
	for range watchers {
		request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("hot")}))
		nextResponse(t, stream)
	}
	n.together(t, puts(events, "hot")...)
	responses := 0
	for received := 0; received < watchers*events; responses++ {
		received += len(nextResponse(t, stream).Events)
	}
	if responses == watchers*events {
		t.Errorf("%d watchers of one key on one stream got each of %d revisions in its own response", watchers, events)
	}
}

// TestWatchUnread opens watchers whose client reads nothing. Others do not notice, and what waits for it is bounded.
func TestWatchUnread(t *testing.T) {
	n := newSoloNode(t)
	e := serve(t, n, testConfig())
	c, ctx := e.client(t), testContext(t)
	// Windows of a size of their own do not grow with what the client takes off the network without reading it.
	stream := watcherOf(t, e, grpc.WithInitialWindowSize(64<<10), grpc.WithInitialConnWindowSize(64<<10))
	go func() { // ends with the stream
		for range 100 * watchstream.MaxPendingReplies {
			if stream.Send(create(&pb.WatchCreateRequest{Key: []byte("k")})) != nil {
				return
			}
		}
	}()
	for range 50 {
		if _, err := c.Put(ctx, "k", string(make([]byte, 100<<10))); err != nil {
			t.Fatal(err)
		}
	}
	n.mu.Lock()
	watchers := n.watches.Watchers()
	n.mu.Unlock()
	// Besides those that wait: what gRPC buffers of some 18 bytes each, 64 KiB at each end.
	if watchers > 20*watchstream.MaxPendingReplies {
		t.Errorf("%d watchers were taken from a client that reads no replies", watchers)
	}
}
