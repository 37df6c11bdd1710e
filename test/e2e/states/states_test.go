package states

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

func requireSuite(t *testing.T) { testkit.SkipIfShort(t, "takes minutes") }

// trial takes the members of one cluster through the states.
type trial struct {
	*cluster.Cluster
	t            *testing.T
	links        peerLinks
	metrics      map[string]string // addresses by name
	admin        *clientv3.Client  // of the first two members
	hasPasswords bool
	lease        int64
	revision     int64
}

func TestStatesAgainstEtcd(t *testing.T) {
	requireSuite(t)
	for _, program := range []cluster.Program{cluster.Etcd(t), cluster.QuorumKV(t)} {
		for name, hasPasswords := range map[string]bool{"open": false, "passwords": true} {
			t.Run(program.Name+"/"+name, func(t *testing.T) {
				t.Parallel()
				tr := newTrial(t, program, hasPasswords)
				tr.check(serving, tr.Nodes[2])
				tr.joinAndLeave()
				tr.stopDuringSnapshot()
				tr.restartAll()
			})
		}
	}
}

func newTrial(t *testing.T, program cluster.Program, hasPasswords bool) *trial {
	tr := &trial{t: t, hasPasswords: hasPasswords, metrics: map[string]string{}}
	config := cluster.Config{
		Program: program, InMemory: true,
		// etcd sends a new member a snapshot only if it has compacted its Raft log.
		Flags: []string{"--bcrypt-cost=4", "--snapshot-count=10", "--snapshot-catchup-entries=5"},
		NodeFlags: func(name string) []string {
			tr.metrics[name] = fmt.Sprintf("127.0.0.1:%d", cluster.ReservePort(t))
			return []string{"--listen-metrics-urls=http://" + tr.metrics[name]}
		},
	}
	if hasPasswords {
		config.User, config.Password = "root", password
	}
	tr.Cluster = cluster.New(t, config)
	for _, n := range tr.Nodes {
		tr.links.intercept(t, n)
	}
	tr.StartAll()
	ctx := tr.context()
	tr.admin = tr.Client(0, 1)
	storeRandom(t, tr.admin, 40, 256<<10)
	lease, err := tr.admin.Grant(ctx, 3600)
	testkit.Must(t, err)
	tr.lease = int64(lease.ID)
	if hasPasswords {
		enableAuthentication(t, tr.admin)
	}
	tr.write()
	tr.Revision(2)
	return tr
}

func enableAuthentication(t *testing.T, admin *clientv3.Client) {
	testkit.Must(t, succeeds(admin.UserAdd(t.Context(), "root", password)))
	testkit.Must(t, succeeds(admin.UserGrantRole(t.Context(), "root", "root")))
	testkit.Must(t, succeeds(admin.AuthEnable(t.Context())))
}

// storeRandom writes values that cannot be compressed.
func storeRandom(t *testing.T, client *clientv3.Client, count, bytes int) {
	value := make([]byte, bytes)
	for i := range count {
		rand.Read(value)
		testkit.Must(t, succeeds(client.Put(t.Context(), fmt.Sprint("data/", i), string(value))))
	}
}

func (tr *trial) context() context.Context {
	ctx, cancel := context.WithTimeout(tr.t.Context(), testkit.Timeout)
	tr.t.Cleanup(cancel)
	return ctx
}

// write makes every earlier revision stale.
func (tr *trial) write() {
	testkit.Eventually(tr.t, "a put succeeds", func() bool {
		r, err := tr.admin.Put(tr.context(), string(key), "v")
		if err == nil {
			tr.revision = r.Header.Revision
		}
		return err == nil
	})
}

// joinAndLeave adds a learner, which needs a snapshot, and removes it again.
func (tr *trial) joinAndLeave() {
	n := tr.Add()
	tr.links.intercept(tr.t, n)
	var members []string
	for _, m := range tr.Nodes {
		members = append(members, m.Name+"="+m.PeerURL())
	}
	n.Set("--initial-cluster="+strings.Join(members, ","), "--initial-cluster-state=existing")
	var added *clientv3.MemberAddResponse
	testkit.Eventually(tr.t, "the learner is added", func() bool { // etcd refuses that for 5 s after a start
		var err error
		added, err = tr.admin.MemberAddAsLearner(tr.context(), []string{n.PeerURL()})
		return err == nil
	})
	tr.write()
	tr.links.throttled.Store(true)
	n.Start()
	testkit.Eventually(tr.t, "the snapshot is on its way", tr.links.sawBulk.Load)
	tr.check(receivingSnapshot, n)

	tr.links.throttled.Store(false)
	n.AwaitReady()
	tr.check(learner, n)

	n.MayExit()
	testkit.Must(tr.t, succeeds(tr.admin.MemberRemove(tr.context(), added.Member.ID)))
	n.AwaitExit(time.Now(), testkit.Timeout)
	tr.check(removed, n)
	tr.Nodes = tr.Nodes[:3]
}

// stopDuringSnapshot stops the third member while a client is slow to read a snapshot. etcd closes its client port at once, and QuorumKV
// only when it gives up on the client.
func (tr *trial) stopDuringSnapshot() {
	n := tr.Nodes[2]
	snapshot, began := tr.beginSnapshot(n), time.Now()
	n.Terminate()
	meanwhile := stopping
	if tr.Program.IsEtcd() {
		tr.awaitClosedPort(n)
	} else {
		meanwhile = awaitingSlowCall
	}
	time.Sleep(time.Second) // the client is slow
	tr.check(meanwhile, n)
	var err error
	for err == nil {
		_, err = snapshot.Recv()
	}
	if !errors.Is(err, io.EOF) {
		tr.t.Errorf("%s: the accepted snapshot was cut off: %v", meanwhile.name, err)
	}
	n.AwaitExit(began, testkit.Timeout)
	if tr.Program.IsEtcd() {
		return
	}

	n.Restart()
	tr.beginSnapshot(n)
	began = time.Now()
	n.Terminate()
	tr.awaitClosedPort(n)
	tr.check(stopping, n) // the unread snapshot keeps the member for one more second
	n.AwaitExit(began, testkit.Timeout)
}

// beginSnapshot reads the first part of a snapshot. The member cannot send the rest until the caller reads it.
func (tr *trial) beginSnapshot(n *cluster.Node) pb.Maintenance_SnapshotClient {
	ctx := tr.context()
	conn, err := dial(n.ClientAddr, grpc.WithStaticStreamWindowSize(64<<10))
	testkit.Must(tr.t, err)
	tr.t.Cleanup(func() { conn.Close() })
	if tr.hasPasswords {
		ctx, err = (&session{conn: conn}).logIn(ctx, false)
		testkit.Must(tr.t, err)
	}
	snapshot, err := pb.NewMaintenanceClient(conn).Snapshot(ctx, &pb.SnapshotRequest{})
	testkit.Must(tr.t, err)
	testkit.Must(tr.t, succeeds(snapshot.Recv()))
	return snapshot
}

func (tr *trial) awaitClosedPort(n *cluster.Node) {
	testkit.Eventually(tr.t, "the client port is closed", func() bool {
		c, err := net.Dial("tcp", n.ClientAddr)
		return err != nil || c.Close() != nil
	})
}

// restartAll starts the third member, which has missed a write, before the others. Later it takes the others away again.
func (tr *trial) restartAll() {
	n := tr.Nodes[2]
	tr.write()
	tr.KillAll()
	n.Start()
	testkit.Eventually(tr.t, "the member is alive", func() bool { return get(tr.context(), tr.metrics[n.Name], "/livez") == nil })
	tr.check(restartedAlone, n)

	tr.StartAll()
	n.AwaitReady()
	tr.check(serving, n)

	tr.Nodes[0].Kill()
	tr.Nodes[1].Kill()
	testkit.Eventually(tr.t, "the member has no leader", func() bool {
		err := get(tr.context(), n.ClientAddr, "/health")
		return err != nil && strings.Contains(err.Error(), "NO LEADER")
	})
	tr.check(cutOff, n)
}

// check tries all calls on a member.
func (tr *trial) check(s state, n *cluster.Node) {
	member := target{n.ClientAddr, tr.metrics[n.Name], tr.revision, tr.lease, tr.hasPasswords}
	var wg sync.WaitGroup
	for _, c := range calls {
		wg.Go(func() {
			want := s.expected(c, tr.Program.IsEtcd(), tr.hasPasswords)
			if got, err := settle(member, c, want); got != want {
				tr.t.Errorf("%s: %s: %s, want %s (%.150v)", s.name, c.name, got, want, err)
			}
		})
	}
	wg.Wait()
}

// settleLimit is how long a member may take to show the behaviour of its state.
const settleLimit = 20 * time.Second

// settle repeats a call until it has the expected outcome, because timeouts and probes follow a state with a delay. A stale response is
// final, and so is a call that was served although it must not be. Only a watch that requires a leader is served for a grace period.
func settle(member target, c call, want outcome) (got outcome, err error) {
	timeout := attemptTimeout
	if want == served {
		timeout = settleLimit
	}
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		got, err = attempt(member, c, timeout)
		mayLag := c.isProbe() || c.name == "watch with leader"
		final := got == stale || got == served && !mayLag
		if got == want || final || time.Since(start) > settleLimit {
			return got, err
		}
	}
}
