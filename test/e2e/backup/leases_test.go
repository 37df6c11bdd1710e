package backup

import (
	"fmt"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestRestoredLeases ends leases with and without keys, reuses an ID, and keeps a lease that has lost its key.
func TestRestoredLeases(t *testing.T) {
	t.Parallel()
	sources(t, testRestoredLeases)
}

func testRestoredLeases(t *testing.T, server cluster.Program) {
	c := single(t, server)
	client, folder := c.Client(), filepath.Join(t.TempDir(), "backups")
	use := func(key string, id clientv3.LeaseID, ttl int64) {
		_, err := pb.NewLeaseClient(client.ActiveConnection()).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: int64(id), TTL: ttl})
		must(t, err)
		put(t, c, key, "v", clientv3.WithLease(id))
	}
	revoke := func(id clientv3.LeaseID) {
		_, err := client.Revoke(t.Context(), id)
		must(t, err)
	}
	const reused, idle, closed = 7, 8, 9
	run := follow(t, c, folder)
	run.AwaitLine("is up to date", patience)
	use("reused", reused, 600)
	use("lock", idle, 3600)
	use("lock", closed, 3600)
	put(t, c, "lock", "free")
	for id := range clientv3.LeaseID(50) {
		use("short", 100+id, 3600)
		revoke(100 + id)
	}
	use("range/a", 10, 3600)
	use("range/b", 11, 3600)
	ctl(t, c, 0, "del", "--prefix", "range/")
	revoke(10)
	revoke(reused)
	use("reused", reused, 86400)
	revoke(closed)
	awaitComplete(t, folder)
	stop(t, run, unix.SIGTERM)
	restored, _ := restoreAndStart(t, folder)
	all, err := restored.Client().Leases(t.Context())
	must(t, err)
	want := map[clientv3.LeaseID]int64{reused: 86400, idle: 3600, 11: 3600}
	if len(all.Leases) != len(want) {
		t.Errorf("%d leases were restored, want %d", len(all.Leases), len(want))
	}
	for id, ttl := range want {
		got, err := restored.Client().TimeToLive(t.Context(), id)
		if err != nil || got.GrantedTTL != ttl {
			t.Errorf("lease %d: %+v, %v; want a TTL of %d s", id, got, err, ttl)
		}
	}

	t.Run("the previous release reads the chain", func(t *testing.T) {
		old := previousRelease(t)
		var got restoreResult
		decode(t, cluster.Run(t, old.Quorumctl, []string{"snapshot", "restore", folder, "--data-dir", t.TempDir(), "-w", "json"}, patience), &got)
		if got.Chain.LastRevision != c.Revision(0) {
			t.Errorf("restored %+v, want revision %d", got, c.Revision(0))
		}
	})
}

// TestEndedLeasesDoNotFillTheQuota ends more leases than the quota holds, and reuses the ID of a short lease for a long one.
func TestEndedLeasesDoNotFillTheQuota(t *testing.T) {
	t.Parallel()
	const leases, reused, day = 20_000, 7, 86400
	config := cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t), InMemory: true, Flags: []string{"--quota-backend-bytes=4000000"}}
	c, folder := cluster.Start(t, config), filepath.Join(t.TempDir(), "backups")
	ctx, client := t.Context(), c.Client()
	use := func(id clientv3.LeaseID, ttl int64) error {
		_, err := pb.NewLeaseClient(client.ActiveConnection()).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: int64(id), TTL: ttl})
		if err == nil {
			_, err = client.Put(ctx, fmt.Sprint(id), "v", clientv3.WithLease(id))
		}
		return err
	}
	useAndRevoke := func(id clientv3.LeaseID, ttl int64) error {
		err := use(id, ttl)
		if err == nil {
			_, err = client.Revoke(ctx, id)
		}
		return err
	}
	run := follow(t, c, folder)
	run.AwaitLine("is up to date", patience)
	must(t, useAndRevoke(reused, 5))
	var clients errgroup.Group
	clients.SetLimit(32)
	for id := range clientv3.LeaseID(leases) {
		clients.Go(func() error { return useAndRevoke(100+id, 3600) })
	}
	must(t, clients.Wait())
	must(t, use(reused, day))
	awaitComplete(t, folder)
	stop(t, run, unix.SIGTERM)

	restored := cluster.New(t, config)
	n := restored.Nodes[0]
	ctl(t, restored, 0, "snapshot", "restore", folder, "--data-dir", n.Dir, "--initial-cluster", n.Name+"="+n.PeerURL())
	restored.StartAll()
	all, err := restored.Client().Leases(ctx)
	must(t, err)
	if len(all.Leases) != 1 {
		t.Errorf("%d leases were restored, want 1", len(all.Leases))
	}
	got, err := restored.Client().TimeToLive(ctx, reused, clientv3.WithAttachedKeys())
	if err != nil || got.GrantedTTL != day || len(got.Keys) != 1 {
		t.Errorf("the reused lease is %+v, %v; want one key and a TTL of a day", got, err)
	}
	put(t, restored, "after", "v")
}
