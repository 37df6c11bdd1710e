package server

import (
	"context"
	"encoding/base64"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/token"
	"github.com/quorumkv/quorumkv/server/v3electionpb"
	"github.com/quorumkv/quorumkv/server/v3lockpb"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// A keep-alive or a new watcher on an open stream counts as a use of the stream's token.
func TestStreamRequestsRenewToken(t *testing.T) {
	n, e := serveUsers(t)
	conn := e.dial(t)
	ann := tokenFor(t, conn, "ann")
	lease, err := pb.NewLeaseClient(conn).LeaseGrant(ann, &pb.LeaseGrantRequest{TTL: 100})
	if err != nil {
		t.Fatal(err)
	}
	keepAlives, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ann)
	if err != nil {
		t.Fatal(err)
	}
	watches, err := pb.NewWatchClient(conn).Watch(ann)
	if err != nil {
		t.Fatal(err)
	}
	requests := map[string]func() error{
		"keep-alive": func() error { return renewOnce(keepAlives, lease.ID) },
		"watch": func() error {
			_ = watches.Send(create(&pb.WatchCreateRequest{Key: []byte("/ann/w")})) // Recv returns the reason of a failure
			_, err := watches.Recv()
			return err
		},
	}
	for name, request := range requests { // both streams are open before the clock moves
		if err := request(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	for name, request := range requests {
		for range 3 {
			n.late.Add(int64(4 * time.Minute))
			if err := request(); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if _, err := pb.NewKVClient(conn).Put(ann, &pb.PutRequest{Key: []byte("/ann/x")}); err != nil {
			t.Errorf("put after 12 minutes of %s requests: %v", name, err)
		}
	}
}

// A waiter whose token expires still gets its turn, or leaves the queue when it gives up. A new password ends its login.
func TestWaiterOutlastsToken(t *testing.T) {
	name := []byte("/ann/queue")
	lock := func(ctx context.Context, e *edge) error {
		_, err := v3lockpb.NewLockClient(e.dial(t)).Lock(ctx, &v3lockpb.LockRequest{Name: name})
		return err
	}
	lockWithLease := func(ctx context.Context, e *edge) error {
		lease, err := pb.NewLeaseClient(e.dial(t)).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 100_000})
		if err == nil {
			_, err = v3lockpb.NewLockClient(e.dial(t)).Lock(ctx, &v3lockpb.LockRequest{Name: name, Lease: lease.ID})
		}
		return err
	}
	campaign := func(ctx context.Context, e *edge) error {
		_, err := v3electionpb.NewElectionClient(e.dial(t)).Campaign(ctx, &v3electionpb.CampaignRequest{Name: name})
		return err
	}
	for title, tc := range map[string]struct {
		wait                 func(context.Context, *edge) error
		givesUp, newPassword bool
	}{
		"lock":         {wait: lock},
		"campaign":     {wait: campaign},
		"gives up":     {wait: lock, givesUp: true},
		"own lease":    {wait: lockWithLease, givesUp: true},
		"new password": {wait: lock, newPassword: true},
	} {
		t.Run(title, func(t *testing.T) {
			n, e := serveUsers(t)
			ctx, root := testContext(t), e.as(t, "root")
			holder, err := root.Put(ctx, "/ann/queue/holder", "")
			if err != nil {
				t.Fatal(err)
			}
			queue := root.Watch(ctx, "/ann/queue/", clientv3.WithPrefix(), clientv3.WithRev(holder.Header.Revision+1))
			ann, giveUp := context.WithCancel(tokenFor(t, e.dial(t), "ann"))
			defer giveUp()
			done := make(chan error, 1)
			go func() { done <- tc.wait(ann, e) }()
			<-queue
			n.late.Add(int64(time.Hour))
			if tc.givesUp {
				giveUp()
				<-done
				if r := <-queue; len(r.Events) != 1 || r.Events[0].Type != clientv3.EventTypeDelete {
					t.Errorf("the waiter's key was not deleted: %v", r)
				}
				return
			}
			if tc.newPassword {
				if _, err := root.UserChangePassword(ctx, "ann", "new"); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := root.Delete(ctx, "/ann/queue/holder"); err != nil {
				t.Fatal(err)
			}
			if err := <-done; (err != nil) != tc.newPassword {
				t.Errorf("the wait ended with %v", err)
			}
		})
	}
}

// The identity that in-process calls inherit is ignored when a client sends it.
func TestClientCannotSendProof(t *testing.T) {
	_, e := serveUsers(t)
	root := token.Statement{User: "root", Revision: apply.ByCertificate}
	proof := authz.EncodeProof(root)
	ctx := metadata.AppendToOutgoingContext(testContext(t), authz.CauseProof, proof)
	_, err := pb.NewKVClient(e.dial(t)).Range(ctx, &pb.RangeRequest{Key: []byte("a")})
	checkStatus(t, err, rpctypes.ErrGRPCUserEmpty)

	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+e.addr+"/v3/kv/range", strings.NewReader(`{"key":"YQ=="}`))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Grpc-Metadata-"+authz.CauseProof, base64.StdEncoding.EncodeToString([]byte(proof)))
	resp, err := httpClient(t, false).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); !strings.Contains(string(body), "user name is empty") {
		t.Errorf("through the gateway: %s %s", resp.Status, body)
	}
}
