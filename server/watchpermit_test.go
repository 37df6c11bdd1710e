package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/audit"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// watchAs opens a stream of a user with one watcher.
func (e *edge) watchAs(t *testing.T, name, key, end string) pb.Watch_WatchClient {
	t.Helper()
	s, err := pb.NewWatchClient(e.as(t, name).ActiveConnection()).Watch(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte(key), RangeEnd: []byte(end)},
	}}); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestWatchNeedsItsWholeRange: a watcher needs a permission for all that it may get, and not only for the first key.
func TestWatchNeedsItsWholeRange(t *testing.T) {
	_, e := serveUsers(t)
	for _, tc := range []struct {
		name, key, end string
		permitted      bool
	}{
		{"ann", "/ann/x", "", true},
		{"ann", "/ann/", "/ann0", true},
		{"ann", "/ann/x", "\x00", false}, // from this key on
		{"ann", "/ann/x", "/ann1", false},
		{"ann", "", "\x00", false}, // all keys
		{"ann", "", "", false},
		{"bob", "/ann/x", "", false},
		{"root", "/ann/x", "\x00", true},
		{"root", "", "\x00", true},
	} {
		r, err := e.watchAs(t, tc.name, tc.key, tc.end).Recv()
		if err != nil {
			t.Errorf("%s, %q to %q: %v", tc.name, tc.key, tc.end, err)
		} else if refused := r.CancelReason == rpctypes.ErrGRPCPermissionDenied.Error(); r.Canceled == tc.permitted || refused == tc.permitted {
			t.Errorf("%s, %q to %q: %v, want permitted %t", tc.name, tc.key, tc.end, r, tc.permitted)
		}
	}
}

// Without valid credentials a stream opens, rejects each watch in etcd's form, and stays open. jetcd logs in again only after that form.
func TestWatchWithoutValidCredentials(t *testing.T) {
	file := filepath.Join(t.TempDir(), "audit.log")
	log, err := audit.Open(file, audit.Writes)
	if err != nil {
		t.Fatal(err)
	}
	n, e := serveUsers(t, func(c *edgeConfig) { c.audit = log })
	conn := e.dial(t)
	expired := tokenFor(t, conn, "ann")
	n.late.Store(int64(time.Hour))
	root := e.as(t, "root")
	for name, tc := range map[string]struct {
		ctx  context.Context
		want error
	}{
		"expired":   {expired, rpctypes.ErrGRPCInvalidAuthToken},
		"malformed": {metadata.AppendToOutgoingContext(testContext(t), rpctypes.TokenFieldNameGRPC, "x"), rpctypes.ErrGRPCInvalidAuthToken},
		"missing":   {testContext(t), rpctypes.ErrGRPCUserEmpty},
	} {
		stream, err := pb.NewWatchClient(conn).Watch(tc.ctx)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 2 {
			_ = stream.Send(create(&pb.WatchCreateRequest{Key: []byte("/ann/x"), StartRevision: 1})) // Recv returns the reason of a failure
			if r, err := stream.Recv(); err != nil || !r.Created || !r.Canceled || r.WatchId != -1 || r.CancelReason != tc.want.Error() {
				t.Fatalf("%s token, request %d: %v, %v", name, i, r, err)
			}
			if _, err := root.Put(testContext(t), "/ann/x", "v"); err != nil {
				t.Fatal(err)
			}
			if _, err := root.RoleAdd(testContext(t), fmt.Sprint(name, i)); err != nil {
				t.Fatal(err)
			}
		}
	}
	log.Close()
	if b, err := os.ReadFile(file); err != nil || !hasLine(string(b), []string{"Watch", "invalid auth token"}) {
		t.Errorf("the audit log lacks the rejected watch: %v\n%s", err, b)
	}
}

// TestWatchEndsWithItsPermission: a watcher is given until its permission is taken, and gets nothing of the view that took it.
func TestWatchEndsWithItsPermission(t *testing.T) {
	n, e := serveUsers(t)
	ctx, root := testContext(t), e.as(t, "root")
	streams := make([]pb.Watch_WatchClient, 20) // which notice the change of the users, or have events to send first
	for i := range streams {
		streams[i] = e.watchAs(t, "ann", "/ann/x", "")
		if r, err := streams[i].Recv(); err != nil || !r.Created || r.Canceled {
			t.Fatalf("create: %v, %v", r, err)
		}
	}
	n.late.Store(int64(time.Hour)) // her token has expired: the streams go on
	if _, err := root.Put(ctx, "/ann/x", "1"); err != nil {
		t.Fatal(err)
	}
	for _, s := range streams {
		if r, err := s.Recv(); err != nil || len(r.Events) != 1 {
			t.Fatalf("an event: %v, %v", r, err)
		}
	}
	n.together(t,
		&pb.InternalRaftRequest{AuthUserRevokeRole: &pb.AuthUserRevokeRoleRequest{Name: "ann", Role: "writer"}},
		&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("/ann/x"), Value: []byte("2")}},
	)
	for i, s := range streams {
		if r, err := s.Recv(); rpctypes.ErrorDesc(err) != rpctypes.ErrorDesc(authz.ErrWithdrawn) {
			t.Errorf("stream %d, after the permission was taken: %v, %v", i, r, err)
		}
	}
}

func TestRevocationSparesOtherWatchers(t *testing.T) {
	for _, withEvent := range []bool{false, true} {
		n, e := serveUsers(t)
		streams := make([]pb.Watch_WatchClient, 10)
		for i := range streams {
			streams[i] = e.watchAs(t, "ann", "/ann/x", "")
			request(t, streams[i], create(&pb.WatchCreateRequest{Key: []byte("/all/x")}))
			expect(t, streams[i], "watch 0 at 1 created", "watch 1 at 1 created")
		}
		key := map[bool]string{false: "other", true: "/ann/x"}[withEvent]
		revoke := &pb.AuthRoleRevokePermissionRequest{Role: "writer", Key: []byte("/ann/"), RangeEnd: []byte("/ann0")}
		n.together(t, &pb.InternalRaftRequest{AuthRoleRevokePermission: revoke}, &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key)}})
		for _, s := range streams {
			if r, err := s.Recv(); err != nil || r.WatchId != 0 || !r.Canceled || r.CancelReason != rpctypes.ErrGRPCPermissionDenied.Error() {
				t.Fatalf("after the revocation: %v, %v", r, err)
			}
		}
		n.together(t, &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("/all/x")}})
		for _, s := range streams {
			expect(t, s, "watch 1 at 3; PUT /all/x=@3")
		}
	}
}

func TestWatchOutlastsOnlyTheSamePassword(t *testing.T) {
	must := func(_ any, err error) { t.Helper(); testkit.Must(t, err) }
	for _, deleted := range []bool{false, true} {
		_, e := serveUsers(t)
		ctx, root, conn := testContext(t), e.as(t, "root"), e.dial(t)
		old, stream := tokenFor(t, conn, "ann"), e.watchAs(t, "ann", "/ann/x", "")
		expect(t, stream, "watch 0 at 1 created")
		must(root.UserChangePassword(ctx, "ann", "ann"))
		must(root.Put(ctx, "/ann/x", "v"))
		expect(t, stream, "watch 0 at 2; PUT /ann/x=v@2")
		if _, err := pb.NewKVClient(conn).Range(old, &pb.RangeRequest{Key: []byte("/ann/x")}); !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
			t.Errorf("a read with an earlier token ended with %v", err)
		}
		if deleted {
			must(root.UserDelete(ctx, "ann"))
		} else {
			must(root.UserChangePassword(ctx, "ann", "new"))
		}
		if r, err := stream.Recv(); !errors.Is(err, authz.ErrWithdrawn) {
			t.Errorf("deleted=%t: %v, %v", deleted, r, err)
		}
	}
}

func TestUnrelatedChangesNeedNoRecheck(t *testing.T) {
	n, _ := serveUsers(t)
	before := n.Users()
	n.together(t,
		&pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: "new"}},
		&pb.InternalRaftRequest{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "bob", Role: "writer"}},
	)
	for user, want := range map[string]bool{"ann": true, "root": true, "bob": false} {
		if got := authz.SameRights(user, before, n.Users()); got != want {
			t.Errorf("%s has the same rights: %t", user, got)
		}
	}
}

// together applies requests of root as one entry, which leads to one view.
func (n *soloNode) together(t *testing.T, requests ...*pb.InternalRaftRequest) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	var commands []apply.Command
	for _, r := range requests {
		r.Header = &pb.RequestHeader{Username: "root", AuthRevision: apply.ByCertificate}
		encoded, err := proto.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		commands = append(commands, n.command(encoded))
	}
	out, err := n.apply(raftpb.EntryNormal, apply.EncodeBatch(commands))
	for _, r := range out.Results {
		err = errors.Join(err, r.Err)
	}
	if err != nil {
		t.Fatal(err)
	}
}
