package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	lockpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestRequireLeaderSurvivesLeaderCrash kills the leader, and then starts each kind of request that can require a leader while the
// followers elect a new one. etcd serves them all, because its followers still believe in the dead leader.
func TestRequireLeaderSurvivesLeaderCrash(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), Flags: []string{"--election-timeout=3000"}})
	ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(t.Context()), 2*time.Minute)
	defer cancel()
	leader := c.Leader()
	follower := (leader + 1) % len(c.Nodes)
	client, lease := c.Client(follower), grant(t, c, follower)
	start := clientv3.WithRev(c.Revision(follower) + 1)

	// These clients are spread over all members. The leader's clients reconnect during the election.
	var watches []clientv3.WatchChan
	for range 12 {
		own, err := cluster.NewClient(c.Endpoints()...)
		if err != nil {
			t.Fatal(err)
		}
		defer own.Close()
		w := own.Watch(ctx, "k", start, clientv3.WithCreatedNotify())
		if r := <-w; !r.Created {
			t.Fatalf("create a watch: %v", r.Err())
		}
		watches = append(watches, w)
	}

	dead := c.MemberIDs()[leader]
	c.Nodes[leader].Kill()
	for { // until the follower has forgotten the leader, or already has the next one
		s, err := client.Status(t.Context(), c.Endpoints(follower)[0])
		if err != nil || ctx.Err() != nil {
			t.Fatalf("status: %v, %v", err, ctx.Err())
		}
		if s.Leader != dead {
			break
		}
	}
	watches = append(watches, client.Watch(ctx, "k", start))
	var wg sync.WaitGroup
	for name, request := range map[string]func() error{
		"put": func() error { _, err := client.Put(ctx, "k", "v"); return err },
		"lock": func() error {
			_, err := lockpb.NewLockClient(client.ActiveConnection()).Lock(ctx, &lockpb.LockRequest{Name: []byte("lock"), Lease: lease})
			return err
		},
		"get without retries": func() error { _, err := c.KV(follower).Range(ctx, &pb.RangeRequest{Key: []byte("k")}); return err },
		"keep-alive": func() error {
			renewals, err := client.KeepAlive(ctx, clientv3.LeaseID(lease))
			if err == nil && <-renewals == nil {
				err = fmt.Errorf("the client gave up lease %x", lease)
			}
			return err
		},
		"gateway": func() error { return putRequiringLeader(ctx, c.Nodes[follower].ClientURL()) },
	} {
		wg.Go(func() {
			if err := request(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	wg.Wait()
	if _, err := client.Put(t.Context(), "k", "v"); err != nil {
		t.Fatal(err)
	}
	for i, w := range watches {
		if r := <-w; len(r.Events) == 0 {
			t.Errorf("watch %d ended: %v", i, r.Err())
		}
	}
}

func putRequiringLeader(ctx context.Context, url string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/v3/kv/put", strings.NewReader(`{"key":"YQ=="}`))
	if err != nil {
		return err
	}
	r.Header.Set("Grpc-Metadata-Hasleader", "true")
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, body)
	}
	return err
}
