package e2e

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestRollbackMemberByMember upgrades a cluster with users, leases and a changed membership under load, changes all of those on the
// current build, and rolls the members back. Each build must accept a snapshot, a WAL and a state file that the other build wrote.
func TestRollbackMemberByMember(t *testing.T) {
	t.Parallel()
	old := previousRelease(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	_, seed := newRand(t)

	c := cluster.New(t, cluster.Config{Nodes: 1, Program: old.Server, User: "root", Password: fixturePassword,
		Flags: []string{"--snapshot-count=25", "--snapshot-catchup-entries=50", "--corrupt-check-time=200ms", "--bcrypt-cost=4"}})
	c.StartAll()
	for range 2 {
		c.Add("--join=" + c.Nodes[0].ClientURL())
	}
	c.StartAll()
	awaitVoters(t, c, 3)
	asRoot := func(commands ...string) {
		t.Helper()
		for _, command := range commands {
			mustRun(t, cluster.Quorumctl(t), append(asFixtureRoot(c), strings.Fields(command)...)...)
		}
	}
	// Each build adds a user who may write one prefix, and a key there with a lease.
	leases := map[string]clientv3.LeaseID{}
	addUserAndLease := func(name string) {
		t.Helper()
		asRoot("role add "+name, "role grant-permission "+name+" readwrite "+name+"/ --prefix",
			"user add "+name+":"+fixturePassword, "user grant-role "+name+" "+name)
		lease, err := c.Client().Grant(ctx, 3600)
		if err != nil {
			t.Fatal(err)
		}
		leases[name] = lease.ID
		fixturePut(t, c.Client(), name+"/leased", clientv3.WithLease(lease.ID))
	}
	asRoot("user add root:"+fixturePassword, "user grant-role root root", "auth enable")
	addUserAndLease("before")
	load := startLoad(t, c, 4, 1, seed)
	awaitAcks(t, load, 50)

	restart := func(i int, program cluster.Program) {
		t.Helper()
		c.Nodes[i].Use(program)
		c.Nodes[i].Restart()
		c.Revision(i)
		awaitAcks(t, load, 50)
		expectNoRepair(t, c)
	}
	restartFromSnapshot := func(i int, program cluster.Program) {
		t.Helper()
		leaveBehind(t, c, i)
		restart(i, program)
		if installed, _ := c.Nodes[i].Metric("quorumkv_snapshots_installed_total"); installed == 0 {
			t.Errorf("%s caught up without a snapshot", c.Nodes[i].Name)
		}
	}
	order := append(c.Followers(), c.Leader())
	restartFromSnapshot(order[0], cluster.QuorumKV(t))
	for _, i := range order[1:] {
		c.Nodes[i].Stop()
		restart(i, cluster.QuorumKV(t))
	}

	addUserAndLease("after")
	putCompressible(t, c, "after")
	addUserAndLease("gone")
	if _, err := c.Client().Revoke(ctx, leases["gone"]); err != nil {
		t.Fatal(err)
	}
	delete(leases, "gone")
	asRoot("user delete gone", "role delete gone")
	learner, err := c.Client().MemberAddAsLearner(ctx, []string{cluster.New(t, cluster.Config{Nodes: 1}).Nodes[0].PeerURL()})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client().MemberRemove(ctx, learner.Member.ID); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client().Compact(ctx, c.Revision(0), clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}

	followers, leader := c.Followers(), c.Leader()
	restartFromSnapshot(followers[0], old.Server)
	c.Nodes[followers[1]].Kill() // the old build replays the WAL
	restart(followers[1], old.Server)
	c.Nodes[leader].Stop()
	restart(leader, old.Server)

	settle(t, c, load)
	expectNoRepair(t, c)
	expectCompressible(t, c, 1)
	if members, err := c.Client().MemberList(ctx); err != nil || len(members.Members) != 3 {
		t.Errorf("members after the rollback: %v, %v", members, err)
	}
	if users, err := c.Client().UserList(ctx); err != nil || !slices.Equal(users.Users, []string{"after", "before", "root"}) {
		t.Errorf("users after the rollback: %v, %v", users, err)
	}
	for name, id := range leases {
		user, err := cluster.NewUserClient(name, fixturePassword, c.Endpoints()...)
		if err != nil {
			t.Fatal(err)
		}
		defer user.Close()
		lease, err := user.TimeToLive(ctx, id, clientv3.WithAttachedKeys())
		if err != nil || len(lease.Keys) != 1 || string(lease.Keys[0]) != name+"/leased" {
			t.Errorf("lease of user %s: %v, %v", name, lease, err)
		}
		if _, err := user.Put(ctx, "forbidden", ""); !errors.Is(err, rpctypes.ErrPermissionDenied) {
			t.Errorf("user %s wrote outside its prefix: %v", name, err)
		}
	}
}

// leaveBehind stops a follower, and writes until the leader has compacted the entries that it lacks. The leader does that after a flush,
// once the follower is unreachable. The cluster must keep fewer than 100 entries.
func leaveBehind(t *testing.T, c *cluster.Cluster, follower int) {
	t.Helper()
	c.Nodes[follower].Stop()
	i := c.Leader()
	leader, client := c.Nodes[i], c.Client(i)
	leader.AwaitMetric("quorumkv_members_silent", func(silent float64) bool { return silent == 1 })
	write := func() {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
		defer cancel()
		if _, err := client.Put(ctx, "left-behind", ""); err != nil {
			t.Fatal(err)
		}
	}
	for range 100 {
		write()
	}
	const flushes = "etcd_disk_backend_commit_duration_seconds_count"
	from, _ := leader.Metric(flushes)
	leader.AwaitMetric(flushes, func(count float64) bool { write(); return count >= from+2 })
}

// expectNoRepair waits until every member has seen a corruption check since its start, and fails if one has diverged or repaired a file.
// A member rebuilds unreadable or diverged state from its peers, which would hide an incompatibility from a comparison of HashKV.
func expectNoRepair(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		n.AwaitMetric("quorumkv_history_checks_total", func(checks float64) bool { return checks > 0 })
		for _, name := range []string{"quorumkv_history_diverged_total", "quorumkv_repairs_total", "quorumkv_damaged"} {
			if value, ok := n.Metric(name); !ok || value != 0 {
				t.Errorf("%s: %s is %v (exported: %t), want 0", n.Name, name, value, ok)
			}
		}
	}
}
