// Package embedding tests a program that embeds both QuorumKV and etcd.
package embedding

import (
	"bytes"
	"context"
	"net/url"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	etcdelection "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	etcdlock "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"go.uber.org/zap"

	"github.com/quorumkv/quorumkv/server/servertest"
	"github.com/quorumkv/quorumkv/server/v3electionpb"
	"github.com/quorumkv/quorumkv/server/v3lockpb"
)

func startEtcd(t *testing.T) *clientv3.Client {
	cfg := embed.NewConfig()
	cfg.Dir, cfg.ZapLoggerBuilder = t.TempDir(), embed.NewZapLoggerBuilder(zap.NewNop())
	anyPort := []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.ListenClientUrls, cfg.ListenPeerUrls, cfg.EnableGRPCGateway = anyPort, anyPort, false
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	select {
	case <-e.Server.ReadyNotify():
	case err := <-e.Err():
		t.Fatal(err)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{e.Clients[0].Addr().String()}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// Both servers run in one process, and each serves locks and elections to the generated clients of both.
func TestBesideEtcd(t *testing.T) {
	for name, client := range map[string]*clientv3.Client{"etcd": startEtcd(t), "QuorumKV": servertest.Start(t).Client()} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			conn := client.ActiveConnection()
			lease, err := client.Grant(ctx, 600)
			if err != nil {
				t.Fatal(err)
			}
			lock, err := v3lockpb.NewLockClient(conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: int64(lease.ID)})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := etcdlock.NewLockClient(conn).Unlock(ctx, &etcdlock.UnlockRequest{Key: lock.Key}); err != nil {
				t.Fatal(err)
			}
			won, err := etcdelection.NewElectionClient(conn).Campaign(ctx, &etcdelection.CampaignRequest{Name: []byte("e"), Lease: int64(lease.ID)})
			if err != nil {
				t.Fatal(err)
			}
			leader, err := v3electionpb.NewElectionClient(conn).Leader(ctx, &v3electionpb.LeaderRequest{Name: []byte("e")})
			if err != nil || !bytes.Equal(leader.Kv.Key, won.Leader.Key) {
				t.Fatalf("the leader is %v, %v; want %s", leader, err, won.Leader.Key)
			}
		})
	}
}
