package server

import (
	"errors"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TestWatchesOfDivergedMember checks that etcd's client reports a compaction instead of resuming, and can watch again afterwards.
func TestWatchesOfDivergedMember(t *testing.T) {
	n := newSoloNode(t)
	e := serve(t, n, testConfig())
	c, ctx := e.client(t), testContext(t)
	if _, err := c.Put(ctx, "a", "1"); err != nil {
		t.Fatal(err)
	}
	stream := watcherOf(t, e)
	request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("a")}))
	expect(t, stream, "watch 0 at 2 created")
	watches := []clientv3.WatchChan{c.Watch(ctx, "a"), c.Watch(ctx, "b", clientv3.WithRev(100))}

	n.mu.Lock()
	n.watches.Reset()
	n.watches.Advance(n.machine.View().KV)
	n.mu.Unlock()

	expect(t, stream, `watch 0 at 1 canceled (1, "etcdserver: mvcc: required revision has been compacted")`)
	if _, err := stream.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("the stream ended with %v, want Unavailable", err)
	}
	for i, responses := range watches {
		if r := <-responses; !errors.Is(r.Err(), rpctypes.ErrCompacted) {
			t.Errorf("watch %d ended with %v, want a compaction", i, r.Err())
		}
	}
	if r := <-c.Watch(ctx, "a", clientv3.WithRev(1)); len(r.Events) != 1 {
		t.Errorf("a new watch got %v, error %v", r.Events, r.Err())
	}
}
