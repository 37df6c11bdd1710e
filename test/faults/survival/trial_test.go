package survival

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const (
	user, password = "app", "secret"
	watchersMetric = "etcd_debugging_mvcc_watcher_total"

	// requestTimeout is etcdctl's.
	requestTimeout = 5 * time.Second
	// recoveryLimit allows for the backoff of TCP and gRPC after a fault of a minute.
	recoveryLimit = 90 * time.Second
)

// eventsBeforeWatches are the events of the last write that all members have applied before the watches begin.
var eventsBeforeWatches = []string{"PUT busy/1=3", "PUT busy/2=3"}

// A trial runs a plan on one system.
type trial struct {
	plan
	t     *testing.T
	bed   *testbed.Testbed
	admin *clientv3.Client
	apps  []application

	watchers [members]float64 // that started on each member
	writes   int
	revision int64
}

func startTrial(t *testing.T, p plan, server cluster.Program) *trial {
	tr := &trial{plan: p, t: t, bed: testbed.New(t, testbed.Config{Plan: p.Plan, Cluster: cluster.Config{
		Program: server, User: "root", Password: password,
		Flags: []string{"--bcrypt-cost=4", fmt.Sprint("--watch-progress-notify-interval=", p.Notify)},
	}})}
	for _, m := range tr.bed.Members {
		if !server.IsEtcd() {
			m.Set("--disk-ballast-bytes=1048576")
		}
	}
	tr.bed.Start()
	tr.bed.AssignRoles()
	tr.admin = tr.bed.Members[(p.faulty()[0]+1)%members].Client()
	if p.Passwords {
		must := func(_ any, err error) { t.Helper(); testkit.Must(t, err) }
		ctx := t.Context()
		for _, name := range []string{"root", user} {
			must(tr.admin.RoleAdd(ctx, name))
			must(tr.admin.UserAdd(ctx, name, password))
			must(tr.admin.UserGrantRole(ctx, name, name))
		}
		must(tr.admin.RoleGrantPermission(ctx, user, "a", "z", clientv3.PermissionType(clientv3.PermReadWrite)))
		must(tr.admin.AuthEnable(ctx))
	}
	return tr
}

// run returns what the actors saw, and the result of watchersThatLeft at the end of the faults.
func (tr *trial) run(programs map[string]string) (seen map[string]record, left int) {
	var hold, release []clientv3.Op
	for _, a := range tr.Actors {
		if a.waits() {
			hold, release = append(hold, clientv3.OpPut(a.Prefix+"/holder", "")), append(release, clientv3.OpDelete(a.Prefix+"/holder"))
		}
	}
	tr.write(hold...)
	tr.startActors(programs, true) // these write, so they must not race with the creation of watches
	tr.requests("election", "rare", "busy")
	tr.catchUp() // a watch without a start revision would get these writes from a member that has not applied them yet
	tr.startActors(programs, false)
	tr.signal(unix.SIGUSR1)
	tr.orderedRequests(tr.Before...)
	tr.catchUp()
	tr.awaitNotifications()
	tr.awaitPings()

	began := time.Now()
	tr.bed.Play(tr.Steps)
	done := make(chan struct{})
	go func() { // the requests may outlast the fault
		defer close(done)
		time.Sleep(tr.Delay)
		if tr.requests(tr.During...); !tr.keepsQuorum() {
			tr.request("other") // some faults show only under a write
		}
	}()
	time.Sleep(tr.Duration)
	left = tr.watchersThatLeft()
	tr.bed.Heal()
	<-done

	tr.requests(tr.After...)
	tr.catchUp()
	for _, prefix := range prefixes {
		tr.write(clientv3.OpPut(prefix+"/last", "last"))
		tr.write(clientv3.OpDelete(prefix + "/last"))
	}
	tr.write(append(release, clientv3.OpPut("election/holder", "last"), clientv3.OpPut("shared/last", ""))...)
	return tr.awaitActors(began), left
}

// watchersThatLeft returns how many watchers have left a single faulty member that kept running.
func (tr *trial) watchersThatLeft() int {
	if !tr.keepsQuorum() || tr.Has(testbed.Kill) || tr.Has(testbed.Pause) {
		return 0
	}
	faulty := tr.faulty()[0]
	remaining, ok := tr.bed.Members[faulty].Metric(watchersMetric)
	if !ok {
		return 0
	}
	return int(tr.watchers[faulty] - remaining)
}

func (tr *trial) requests(names ...string) {
	for _, name := range names {
		tr.request(name)
	}
}

func (tr *trial) request(name string) {
	switch value := fmt.Sprint(tr.writes); name {
	case "busy", "rare":
		tr.write(clientv3.OpPut(name+"/1", value), clientv3.OpPut(name+"/2", value))
	case "other":
		large := make([]byte, 4096) // several packets
		rand.Read(large)
		tr.write(clientv3.OpPut(name, string(large)))
	case "delete":
		tr.write(clientv3.OpDelete("busy/1"))
	case "election":
		tr.write(clientv3.OpPut("election/holder", value))
	case "compact":
		tr.retry(func(ctx context.Context) (any, error) { return tr.admin.Compact(ctx, tr.revision) })
	case "compact-older":
		tr.retry(func(ctx context.Context) (any, error) { return tr.admin.Compact(ctx, tr.revision-2) })
	case "progress":
		tr.signal(unix.SIGUSR2)
	case "same-password":
		tr.retry(func(ctx context.Context) (any, error) { return tr.admin.UserChangePassword(ctx, user, password) })
	case "add-role":
		tr.retry(func(ctx context.Context) (any, error) { return tr.admin.RoleAdd(ctx, value) })
	}
}

// write applies a transaction exactly once, so that both systems have the same history.
func (tr *trial) write(ops ...clientv3.Op) {
	tr.retry(func(ctx context.Context) (any, error) {
		r, err := tr.admin.Txn(ctx).If(clientv3.Compare(clientv3.Version("writes"), "=", tr.writes)).Then(append(ops, clientv3.OpPut("writes", ""))...).Commit()
		if err == nil {
			tr.revision = r.Header.Revision
		}
		return r, err
	})
	tr.writes++
}

// catchUp waits until all members have applied all writes.
func (tr *trial) catchUp() {
	for _, m := range tr.bed.Members {
		tr.retry(func(ctx context.Context) (any, error) {
			m.Client().ActiveConnection().ResetConnectBackoff()
			return m.Client().Get(ctx, "writes")
		})
	}
}

// awaitNotifications waits for two rounds of frequent progress notifications, which change the revisions at which clients resume. The
// first round omits the watches that have had events.
func (tr *trial) awaitNotifications() {
	if tr.Notify > time.Second {
		return
	}
	ctx, cancel := context.WithTimeout(tr.t.Context(), recoveryLimit)
	defer cancel()
	notifications := tr.admin.Watch(ctx, "unused", clientv3.WithProgressNotify())
	for range 2 {
		if r := <-notifications; !r.IsProgressNotify() {
			tr.t.Fatalf("no progress notification: %v", r.Err())
		}
	}
}

// awaitPings waits until the members have been in contact for long enough to move watches.
func (tr *trial) awaitPings() {
	if tr.bed.Cluster.Program.IsEtcd() {
		return
	}
	for _, m := range tr.bed.Members {
		m.AwaitMetric("etcd_network_peer_round_trip_time_seconds_count", func(pings float64) bool { return pings >= 5*(members-1) })
	}
}

// retry repeats a call until it has taken effect. Each attempt waits for a connection and a leader.
func (tr *trial) retry(call func(context.Context) (any, error)) {
	for deadline := time.Now().Add(tr.Duration + recoveryLimit); !tr.t.Failed(); {
		ctx, cancel := context.WithTimeout(tr.t.Context(), requestTimeout)
		_, err := call(ctx)
		cancel()
		if err == nil || errors.Is(err, rpctypes.ErrCompacted) || errors.Is(err, rpctypes.ErrRoleAlreadyExist) {
			return
		} else if time.Now().After(deadline) {
			tr.t.Errorf("the cluster has not recovered: %v", err)
		}
	}
}
