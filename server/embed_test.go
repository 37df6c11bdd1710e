package server_test

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server"
)

func urls(t *testing.T, texts ...string) (list []url.URL) {
	for _, text := range texts {
		list = append(list, *must(url.Parse(text))(t))
	}
	return list
}

// must fails the test if a call returned an error: must(f())(t).
func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// portZero sets only what a user would: the advertised URLs and the initial cluster keep their defaults.
func portZero(t *testing.T, name string) server.Config {
	cfg := server.DefaultConfig()
	cfg.Name, cfg.DataDir, cfg.DiskBallastBytes, cfg.BcryptCost = name, t.TempDir(), -1, 4
	cfg.ListenClientURLs, cfg.ListenPeerURLs = urls(t, "http://127.0.0.1:0"), urls(t, "http://127.0.0.1:0")
	return cfg
}

func embed(t *testing.T, cfg server.Config) (*server.Embedded, *clientv3.Client) {
	t.Helper()
	ctx, cancel := context.WithCancel(bounded(t))
	defer cancel() // the member outlives it
	m := must(server.Start(ctx, cfg, nil))(t)
	t.Cleanup(func() { m.Close() })
	if err := m.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	return m, must(m.NewClient(clientv3.Config{}))(t)
}

func enableAuth(t *testing.T, c *clientv3.Client) clientv3.Config {
	t.Helper()
	ctx := bounded(t)
	must(c.UserAdd(ctx, "root", "secret"))(t)
	must(c.RoleAdd(ctx, "root"))(t)
	must(c.UserGrantRole(ctx, "root", "root"))(t)
	must(c.AuthEnable(ctx))(t)
	return clientv3.Config{Username: "root", Password: "secret"}
}

func TestEmbeddedAdvertisesItsBoundPorts(t *testing.T) {
	ctx, cfg := bounded(t), portZero(t, "a")
	check := func(m *server.Embedded, c *clientv3.Client) {
		t.Helper()
		listed := must(c.MemberList(ctx))(t).Members[0]
		if listed.ID != m.ID() || m.Leader() != m.ID() || listed.Name != "a" ||
			!slices.Equal(listed.ClientURLs, m.ClientURLs()) || !slices.Equal(listed.PeerURLs, m.PeerURLs()) {
			t.Fatalf("listed as %v; ID %d, leader %d, bound to %v and %v", listed, m.ID(), m.Leader(), m.ClientURLs(), m.PeerURLs())
		}
	}
	first, c := embed(t, cfg)
	check(first, c)
	root := enableAuth(t, c) // must not prevent the next update of the peer URL
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}

	first, _ = embed(t, cfg)
	c = must(first.NewClient(root))(t)
	check(first, c)
	must(c.AuthDisable(ctx))(t)

	cfg = portZero(t, "b")
	cfg.Join = urls(t, first.ClientURLs()...)
	second, c := embed(t, cfg)
	must(c.Put(ctx, "k", "v"))(t)
	if status := must(c.Status(ctx, first.ClientURLs()[0]))(t); status.Header.MemberId != first.ID() || second.Leader() != first.ID() {
		t.Errorf("status %v, leader %x; want both of member %x", status, second.Leader(), first.ID())
	}

	// A member that is removed stops by itself, and says why.
	must(must(first.NewClient(clientv3.Config{}))(t).MemberRemove(ctx, second.ID()))(t)
	select {
	case <-second.Done():
	case <-ctx.Done():
		t.Fatal("the removed member still runs")
	}
	if !errors.Is(second.Err(), raftnode.ErrRemoved) || !errors.Is(second.WaitReady(ctx), raftnode.ErrRemoved) {
		t.Errorf("Err is %v, WaitReady returns %v", second.Err(), second.WaitReady(ctx))
	}
}

func TestInProcessClient(t *testing.T) {
	for _, name := range []string{"plain", "authentication and TLS"} {
		t.Run(name, func(t *testing.T) {
			ctx, cfg := bounded(t), portZero(t, "a")
			if name != "plain" {
				cfg.ListenClientURLs, cfg.ClientTLS.Auto = urls(t, "https://127.0.0.1:0"), true
			}
			m, c := embed(t, cfg)
			if name != "plain" {
				c = must(m.NewClient(enableAuth(t, c)))(t)
			}
			events := c.Watch(ctx, "k", clientv3.WithRev(1))
			lease := must(c.Grant(ctx, 60))(t).ID
			large := strings.Repeat("v", 1<<20)
			txn := c.Txn(ctx).If(clientv3.Compare(clientv3.Version("k"), "=", 0)).Then(clientv3.OpPut("k", large, clientv3.WithLease(lease)))
			if !must(txn.Commit())(t).Succeeded || must(c.KeepAliveOnce(ctx, lease))(t).TTL != 60 {
				t.Error("the transaction or the keep-alive failed")
			}
			if got := <-events; len(got.Events) != 1 || string(got.Events[0].Kv.Value) != large {
				t.Errorf("%d events, %v", len(got.Events), got.Err())
			}

			holder, waiter := must(concurrency.NewSession(c))(t), must(concurrency.NewSession(c))(t)
			if err := concurrency.NewMutex(holder, "lock").Lock(ctx); err != nil {
				t.Fatal(err)
			}
			if err := concurrency.NewMutex(waiter, "lock").TryLock(ctx); !errors.Is(err, concurrency.ErrLocked) {
				t.Errorf("second lock: %v", err)
			}
			if err := errors.Join(holder.Close(), concurrency.NewMutex(waiter, "lock").Lock(ctx)); err != nil {
				t.Error(err)
			}
			if id := must(c.Status(ctx, c.Endpoints()[0]))(t).Header.MemberId; id != m.ID() {
				t.Errorf("status of member %x", id)
			}
		})
	}
}

func TestInProcessClientNeedsALogin(t *testing.T) {
	m, anonymous := embed(t, portZero(t, "a"))
	enableAuth(t, anonymous)
	// The member trusts this key only on its connection to itself.
	ctx := metadata.AppendToOutgoingContext(bounded(t), "quorumkv-cause-name", "root")
	if _, err := anonymous.Get(ctx, "k"); !errors.Is(err, rpctypes.ErrUserEmpty) {
		t.Errorf("without a login: %v", err)
	}
	if _, err := m.NewClient(clientv3.Config{Username: "root", Password: "wrong"}); !errors.Is(err, rpctypes.ErrAuthFailed) {
		t.Errorf("wrong password: %v", err)
	}
}

func TestClosingAnEmbeddedMemberEndsItsClients(t *testing.T) {
	ctx := bounded(t)
	m, c := embed(t, portZero(t, "a"))
	if err := must(m.NewClient(clientv3.Config{}))(t).Close(); err != nil {
		t.Errorf("closing a client first: %v", err)
	}
	events := c.Watch(ctx, "k", clientv3.WithCreatedNotify())
	<-events
	if err := errors.Join(m.Err(), m.Close(), m.Close(), m.Err()); err != nil {
		t.Fatal(err)
	}
	for range events {
	}
	if _, err := c.Get(ctx, "k"); err == nil || ctx.Err() != nil {
		t.Errorf("get after Close: %v", err)
	}
	if _, err := m.NewClient(clientv3.Config{}); err == nil || m.WaitReady(ctx) == nil || m.Leader() != 0 {
		t.Error("a closed member seems to run")
	}
}

func TestEmbeddedWithoutAQuorum(t *testing.T) {
	cfg := portZero(t, "a")
	cfg.InitialCluster = []server.InitialMember{
		{Name: "a", PeerURLs: cfg.ListenPeerURLs}, {Name: "b", PeerURLs: []url.URL{{Scheme: "unix", Host: "absent.sock"}}},
	}
	t.Chdir(t.TempDir())
	if err := must(server.Start(t.Context(), cfg, nil))(t).Close(); err != nil {
		t.Fatalf("Close right after Start: %v", err)
	}
	m := must(server.Start(t.Context(), cfg, nil))(t)
	login := make(chan error)
	go func() {
		_, err := m.NewClient(clientv3.Config{Username: "root", Password: "secret"})
		login <- err
	}()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := m.WaitReady(ctx); !errors.Is(err, context.DeadlineExceeded) || m.Leader() != 0 {
		t.Errorf("WaitReady returns %v, leader %x", err, m.Leader())
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
	if err := <-login; err == nil {
		t.Error("a login succeeded without a quorum")
	}
}

func TestEmbeddingErrors(t *testing.T) {
	running := portZero(t, "a")
	m, _ := embed(t, running)
	for want, change := range map[string]func(*server.Config){
		"data-dir is empty":            func(c *server.Config) { *c = server.Config{} },
		"data directory is in use":     func(c *server.Config) { c.DataDir = running.DataDir },
		"address already in use":       func(c *server.Config) { c.ListenClientURLs = urls(t, m.ClientURLs()...) },
		"no TCP address at position 2": func(c *server.Config) { c.AdvertiseClientURLs = urls(t, "http://a:0", "http://b:0") },
	} {
		cfg := portZero(t, "b")
		change(&cfg)
		if _, err := server.Start(t.Context(), cfg, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := m.NewClient(clientv3.Config{Endpoints: m.ClientURLs()}); err == nil {
		t.Error("an in-process client accepts endpoints")
	}
}
