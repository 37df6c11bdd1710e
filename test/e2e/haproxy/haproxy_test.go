package haproxy

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/admin"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/mtls"
)

const (
	key            = "key"
	drillToken     = "of-the-tests"
	attemptTimeout = 2 * time.Second
)

// secureCluster has mTLS on both ports, and the certificate user alice, who may use only key.
type secureCluster struct {
	*cluster.Cluster
	t        *testing.T
	ca       *mtls.CA
	ctlFlags []string
}

func startSecureCluster(t *testing.T) *secureCluster {
	ca := mtls.NewCA(t)
	root, flags := ca.Client("root")
	c := &secureCluster{t: t, ca: ca, ctlFlags: flags, Cluster: cluster.Start(t, cluster.Config{
		Program: cluster.QuorumKV(t), Secure: true, TLS: root, InMemory: true,
		Flags: []string{"--enable-drills", "--drills-token=" + drillToken},
		NodeFlags: func(name string) []string { // 127.0.0.1 must be in a certificate without being requested
			return append(ca.MemberFlags(name, name+".test"), MemberFlag(t, "127.0.0.1"))
		},
	})}
	for _, name := range []string{"root", "alice"} {
		c.ctl("user", "add", name, "--no-password")
		c.ctl("role", "add", name)
		c.ctl("user", "grant-role", name, name)
	}
	c.ctl("role", "grant-permission", "alice", "readwrite", key)
	c.ctl("auth", "enable")
	return c
}

func (c *secureCluster) ctl(args ...string) {
	c.t.Helper()
	flags := []string{"--endpoints=" + c.Nodes[0].ClientURL(), "--dial-timeout=1m", "--command-timeout=1m"}
	if r := cluster.Run(c.t, cluster.Quorumctl(c.t), slices.Concat(c.ctlFlags, flags, args), testkit.Timeout); r.Code != 0 {
		c.t.Fatalf("quorumctl %v: %s", args, r.Stderr)
	}
}

// application is alice's client. It has one connection and sends no pings, so it cannot leave a member by itself.
type application struct {
	t      *testing.T
	client *clientv3.Client
	events clientv3.WatchChan
}

func (c *secureCluster) connect(endpoint string) *application {
	security, _ := c.ca.Client("alice")
	client, err := cluster.NewSecureClient(security, endpoint)
	testkit.Must(c.t, err)
	c.t.Cleanup(func() { client.Close() })
	ctx, cancel := context.WithTimeout(c.t.Context(), testkit.Timeout)
	c.t.Cleanup(cancel)
	if _, err := client.Get(ctx, "other"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		c.t.Fatalf("alice reads another key: %v, want permission denied", err)
	}
	return &application{t: c.t, client: client, events: client.Watch(ctx, key, clientv3.WithRev(1))}
}

// await repeats a request until it succeeds.
func (a *application) await(what string, op clientv3.Op) (response clientv3.OpResponse) {
	a.t.Helper()
	testkit.Eventually(a.t, what, func() bool {
		ctx, cancel := context.WithTimeout(a.t.Context(), attemptTimeout)
		defer cancel()
		var err error
		response, err = a.client.Do(ctx, op)
		return err == nil
	})
	return response
}

// awaitServed waits for a put and its event, and returns the member that has served the put.
func (a *application) awaitServed(when string) uint64 {
	a.t.Helper()
	header := a.await("a put "+when, clientv3.OpPut(key, when)).Put().Header
	for response := range a.events {
		if slices.ContainsFunc(response.Events, func(e *clientv3.Event) bool { return e.Kv.ModRevision == header.Revision }) {
			return header.MemberId
		}
	}
	a.t.Fatalf("the watch ended %s", when)
	return 0
}

func TestFailoverThroughHAProxy(t *testing.T) {
	Require(t)
	t.Parallel()
	c := startSecureCluster(t)
	ids, proxy := c.MemberIDs(), Start(t, Serving, c.Nodes)
	app := c.connect(proxy.Endpoints[0])

	frozen := c.Nodes[slices.Index(ids, app.awaitServed("without a fault"))]
	frozen.Pause()
	isolated := slices.Index(ids, app.awaitServed("after its member froze"))
	frozen.Continue()

	cutOff := fault.Rules{Links: []fault.Link{{In: true, Out: true, Drop: 1}}}
	testkit.Must(t, admin.SetFaults(t.Context(), c.Client(isolated).ActiveConnection(), drillToken, cutOff, 2*testkit.Timeout))
	app.awaitServed("after its member was isolated")

	// Only the isolated member remains, and it fails its check.
	others := slices.Delete(slices.Clone(c.Nodes), isolated, isolated+1)
	for _, n := range others {
		n.Pause()
	}
	app.await("a serializable read without a quorum", clientv3.OpGet(key, clientv3.WithSerializable()))
	for _, n := range others {
		n.Continue()
	}
	app.awaitServed("after the quorum returned")
}

func TestFailoverAfterReload(t *testing.T) {
	Require(t)
	t.Parallel()
	c := startSecureCluster(t)
	ids, proxy := c.MemberIDs(), Start(t, Serving, c.Nodes)
	app := c.connect(proxy.Endpoints[0])
	member := c.Nodes[slices.Index(ids, app.awaitServed("before the reload"))]
	proxy.Reload(t)
	member.Pause()
	app.awaitServed("after its member froze")
}

// Operators upgrade members and proxies separately, so the configuration of 0.3.0 must keep clients away from old data too.
func TestRestartedMemberBehindHAProxy(t *testing.T) {
	Require(t)
	t.Parallel()
	for name, file := range map[string]string{"current": configFile, "0.3.0": "testdata/haproxy-0.3.0.cfg"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startSecureCluster(t)
			proxy := startFrom(t, file, Serving, c.Nodes)
			app := c.connect(proxy.Endpoints[0])
			app.awaitServed("at first")
			c.AwaitEqual()
			c.Nodes[0].Stop()
			app.awaitServed("while a member is down")
			c.KillAll()
			c.Nodes[0].Start()
			testkit.Eventually(t, "the restarted member is alive", func() bool {
				_, err := c.Nodes[0].Get("/livez")
				return err == nil
			})

			// This outlasts the checks, so the proxy has admitted the member if it ever does.
			ctx, cancel := context.WithTimeout(t.Context(), 2*attemptTimeout)
			defer cancel()
			for ctx.Err() == nil {
				if r, err := app.client.Get(ctx, key, clientv3.WithSerializable()); err == nil {
					t.Fatalf("without a quorum, the restarted member served %q", r.Kvs[0].Value)
				}
			}
			if admitted := proxy.Prints(ctx, "Server alive/kv1 is UP", 1); admitted && file == configFile {
				t.Error("the proxy uses a member that has not caught up")
			}
			c.StartAll()
			app.awaitServed("after the quorum returned")
		})
	}
}

func TestFailoverThroughObserver(t *testing.T) {
	t.Parallel()
	c := startSecureCluster(t)
	observer := c.Add("--join="+c.Nodes[0].ClientURL(), "--observer=true")
	c.ctl("member", "add", observer.Name, "--learner", "--peer-urls="+observer.PeerURL())
	observer.Restart()
	app := c.connect(observer.ClientURL())
	app.awaitServed("without a fault")
	c.Nodes[c.Leader()].Pause()
	app.awaitServed("after the leader froze")
}
