package survival

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/cluster"
	"github.com/quorumkv/quorumkv/test/hosts"
)

const (
	user, password = "app", "secret"
	watchersMetric = "etcd_debugging_mvcc_watcher_total"

	// requestTimeout is etcdctl's.
	requestTimeout = 5 * time.Second
	// recoveryLimit allows for the backoff of TCP and gRPC after a fault of a minute.
	recoveryLimit = 90 * time.Second
)

// A testbed runs a plan on one system.
type testbed struct {
	plan
	t       *testing.T
	server  cluster.Program
	network *hosts.Network
	members []*member // by their numbers in the plan
	admin   *clientv3.Client
	apps    []application

	writes   int
	revision int64
}

type member struct {
	*cluster.Node
	bed      *testbed
	client   *clientv3.Client
	host     *hosts.Host
	syncs    *hosts.SyncDelay
	watchers float64 // that started here
}

func startTestbed(t *testing.T, p plan, server cluster.Program) *testbed {
	b := &testbed{plan: p, t: t, server: server, network: hosts.NewNetwork(t, hosts.EthernetMTU)}
	c := cluster.New(t, cluster.Config{
		Program: server, User: "root", Password: password,
		Flags: []string{"--bcrypt-cost=4", fmt.Sprint("--watch-progress-notify-interval=", p.notify)},
		Host: func(string) cluster.Host {
			m := &member{bed: b, host: b.network.Add()}
			m.syncs = hosts.DelaySyncs(t, m.host)
			b.members = append(b.members, m)
			return m.host.Host
		},
	})
	for i, m := range b.members {
		if m.Node = c.Nodes[i]; !server.IsEtcd() {
			m.Set("--disk-ballast-bytes=1048576")
		}
		hosts.MountTmpfs(t, m.Dir)
		t.Cleanup(func() { m.syncs.Set(0) })
	}
	c.StartAll()
	for i, m := range b.members {
		m.client = c.Client(i)
	}
	leader := c.Leader()
	b.members = slices.Concat(b.members[leader:], b.members[:leader])
	b.admin = b.members[(p.faulty[0]+1)%members].client
	if p.passwords {
		must := func(_ any, err error) { t.Helper(); testkit.Must(t, err) }
		ctx := t.Context()
		for _, name := range []string{"root", user} {
			must(b.admin.RoleAdd(ctx, name))
			must(b.admin.UserAdd(ctx, name, password))
			must(b.admin.UserGrantRole(ctx, name, name))
		}
		must(b.admin.RoleGrantPermission(ctx, user, "a", "z", clientv3.PermissionType(clientv3.PermReadWrite)))
		must(b.admin.AuthEnable(ctx))
	}
	return b
}

// run returns what the actors saw, and how many watchers left a single faulty member that kept running.
func (b *testbed) run(programs map[string]string) (seen map[string]record, left int) {
	var hold, release []clientv3.Op
	for _, a := range b.actors {
		if a.waits() {
			hold, release = append(hold, clientv3.OpPut(a.Prefix+"/holder", "")), append(release, clientv3.OpDelete(a.Prefix+"/holder"))
		}
	}
	b.write(hold...)
	b.startActors(programs, true) // these write, so they must not race with the creation of watches
	b.steps("election", "rare", "busy")
	b.startActors(programs, false)
	b.signal(unix.SIGUSR1)
	b.steps(b.before...)
	b.catchUp()
	b.awaitNotifications()
	b.awaitPings()

	began := time.Now()
	for _, i := range b.faulty {
		b.fault.inject(b.members[i])
	}
	done := make(chan struct{})
	go func() { // the steps may outlast the fault
		defer close(done)
		time.Sleep(b.delay)
		if b.steps(b.during...); !b.keepsQuorum() {
			b.step("other") // some faults show only under a write
		}
	}()
	time.Sleep(b.duration)
	if m := b.members[b.faulty[0]]; b.keepsQuorum() && b.fault.name != kill.name && b.fault.name != freeze.name {
		if watchers, ok := m.Metric(watchersMetric); ok {
			left = int(m.watchers - watchers)
		}
	}
	for _, i := range b.faulty {
		b.fault.repair(b.members[i])
	}
	<-done

	b.steps(b.after...)
	b.catchUp()
	for _, prefix := range prefixes {
		b.write(clientv3.OpPut(prefix+"/last", "last"))
		b.write(clientv3.OpDelete(prefix + "/last"))
	}
	b.write(append(release, clientv3.OpPut("election/holder", "last"))...)
	return b.awaitActors(began), left
}

func (b *testbed) steps(names ...string) {
	for _, name := range names {
		b.step(name)
	}
}

func (b *testbed) step(name string) {
	switch value := fmt.Sprint(b.writes); name {
	case "busy", "rare":
		b.write(clientv3.OpPut(name+"/1", value), clientv3.OpPut(name+"/2", value))
	case "other":
		large := make([]byte, 4096) // several packets
		rand.Read(large)
		b.write(clientv3.OpPut(name, string(large)))
	case "delete":
		b.write(clientv3.OpDelete("busy/1"))
	case "election":
		b.write(clientv3.OpPut("election/holder", value))
	case "compact":
		b.retry(func(ctx context.Context) (any, error) { return b.admin.Compact(ctx, b.revision) })
	case "compact-older":
		b.retry(func(ctx context.Context) (any, error) { return b.admin.Compact(ctx, b.revision-2) })
	case "progress":
		b.signal(unix.SIGUSR2)
	case "same-password":
		b.retry(func(ctx context.Context) (any, error) { return b.admin.UserChangePassword(ctx, user, password) })
	case "add-role":
		b.retry(func(ctx context.Context) (any, error) { return b.admin.RoleAdd(ctx, value) })
	}
}

// write applies a transaction exactly once, so that both systems have the same history.
func (b *testbed) write(ops ...clientv3.Op) {
	b.retry(func(ctx context.Context) (any, error) {
		r, err := b.admin.Txn(ctx).If(clientv3.Compare(clientv3.Version("writes"), "=", b.writes)).Then(append(ops, clientv3.OpPut("writes", ""))...).Commit()
		if err == nil {
			b.revision = r.Header.Revision
		}
		return r, err
	})
	b.writes++
}

// catchUp waits until all members have applied all writes.
func (b *testbed) catchUp() {
	for _, m := range b.members {
		b.retry(func(ctx context.Context) (any, error) {
			m.client.ActiveConnection().ResetConnectBackoff()
			return m.client.Get(ctx, "writes")
		})
	}
}

// awaitNotifications waits for two rounds of frequent progress notifications, which change the revisions at which clients resume. The
// first round omits the watches that have had events.
func (b *testbed) awaitNotifications() {
	if b.notify > time.Second {
		return
	}
	ctx, cancel := context.WithTimeout(b.t.Context(), recoveryLimit)
	defer cancel()
	notifications := b.admin.Watch(ctx, "unused", clientv3.WithProgressNotify())
	for range 2 {
		if r := <-notifications; !r.IsProgressNotify() {
			b.t.Fatalf("no progress notification: %v", r.Err())
		}
	}
}

// awaitPings waits until the members have been in contact for long enough to move watches.
func (b *testbed) awaitPings() {
	if b.server.IsEtcd() {
		return
	}
	for _, m := range b.members {
		m.AwaitMetric("etcd_network_peer_round_trip_time_seconds_count", func(pings float64) bool { return pings >= 5*(members-1) })
	}
}

// retry repeats a call until it has taken effect. Each attempt waits for a connection and a leader.
func (b *testbed) retry(call func(context.Context) (any, error)) {
	for deadline := time.Now().Add(b.duration + recoveryLimit); !b.t.Failed(); {
		ctx, cancel := context.WithTimeout(b.t.Context(), requestTimeout)
		_, err := call(ctx)
		cancel()
		if err == nil || errors.Is(err, rpctypes.ErrCompacted) || errors.Is(err, rpctypes.ErrRoleAlreadyExist) {
			return
		} else if time.Now().After(deadline) {
			b.t.Errorf("the cluster has not recovered: %v", err)
		}
	}
}
