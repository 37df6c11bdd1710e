package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// memberPatience bounds the wait for a change of members: one that is ready is left alone for five seconds before it votes.
const memberPatience = time.Minute

// TestLifeOfACluster: a member alone grows to three with --join, one of them loses its disk and is replaced with one command, and all but
// the last are removed again: a follower by itself, and a leader. Clients write all the while, and nothing that was acknowledged is lost.
func TestLifeOfACluster(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	_, seed := newRand(t)
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	for range 2 {
		c.Add("--join=" + c.Nodes[0].ClientURL()).Start()
	}
	load := startLoad(t, c, 8, 2, seed)
	awaitVoters(t, c, 3)
	awaitAcks(t, load, 200)

	lost := c.Nodes[c.Followers()[0]]
	lost.Kill()
	awaitAcks(t, load, 100)
	lost.Wipe()
	begin := time.Now()
	lost.Start() // it stands in the cluster's list, and so might its disk be one that is not mounted
	exit := lost.AwaitExit(begin, exitPatience)
	if last := exit.Output[len(exit.Output)-1]; exit.Code != 1 || !strings.Contains(last, "already has a different data directory") ||
		!strings.Contains(last, "--replace") {
		t.Errorf("a member without its data ended with %d: %s", exit.Code, last)
	}
	lost.Set("--join="+c.Nodes[c.Leader()].ClientURL(), "--replace=true")
	lost.Start()
	awaitVoters(t, c, 3)
	awaitAcks(t, load, 200)

	for _, what := range []string{"a follower", "the leader"} {
		i := c.Leader()
		if what == "a follower" {
			i = c.Followers()[0]
		}
		removed, begin := c.Nodes[i], time.Now()
		removeMember(t, c, removed, memberID(t, c, removed))
		exit := removed.AwaitExit(begin, exitPatience)
		if exit.Code != 0 || !said(exit.Output, "this member was removed from the cluster. To add it") {
			t.Errorf("%s ended with %d, and does not say that it was removed:\n%s", what, exit.Code, lastLines(exit.Output))
		}
		c.Nodes = slices.Delete(c.Nodes, i, i+1)
		awaitAcks(t, load, 100)

		begin = time.Now()
		removed.Start() // nobody takes it back
		if exit := removed.AwaitExit(begin, exitPatience); exit.Code != 0 || !said(exit.Output, "move its data directory aside") {
			t.Errorf("%s, started again, ended with %d, and does not say what to do:\n%s", what, exit.Code, lastLines(exit.Output))
		}
	}
	settle(t, c, load)
	r := runTool(t, cluster.Etcdctl(t), c.Endpoints(), "", []string{"member", "remove", memberID(t, c, c.Nodes[0])})
	if r.code == 0 || !strings.Contains(r.stderr, "not enough started members") {
		t.Errorf("the last member: exit code %d, %s", r.code, r.stderr)
	}
}

// removeMember has a member removed, through itself.
func removeMember(t *testing.T, c *cluster.Cluster, n *cluster.Node, id string) {
	t.Helper()
	if r := runTool(t, cluster.Etcdctl(t), []string{n.ClientURL()}, "", []string{"member", "remove", id}); r.code != 0 {
		t.Errorf("remove %s: exit code %d, %s", n.Name, r.code, r.stderr)
	}
}

func lastLines(output []string) string { return strings.Join(output[max(0, len(output)-60):], "\n") }

func said(output []string, text string) bool {
	return slices.ContainsFunc(output, func(line string) bool { return strings.Contains(line, text) })
}

// memberID is how etcdctl names the member that listens at the node's peer URL.
func memberID(t *testing.T, c *cluster.Cluster, n *cluster.Node) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), memberPatience)
	defer cancel()
	r, err := c.Client().MemberList(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range r.Members {
		if slices.Contains(m.PeerURLs, n.PeerURL()) {
			return fmt.Sprintf("%x", m.ID)
		}
	}
	t.Fatalf("no member at %s", n.PeerURL())
	return ""
}

// awaitVoters waits until so many nodes vote.
func awaitVoters(t *testing.T, c *cluster.Cluster, count int) {
	t.Helper()
	for deadline := time.Now().Add(memberPatience); ; time.Sleep(50 * time.Millisecond) {
		voters := 0
		for i, n := range c.Nodes {
			if !n.Running() {
				t.Fatalf("%s does not run", n.Name)
			}
			if s, err := c.Status(i); err == nil && !s.IsLearner && s.Leader != 0 {
				voters++
			}
		}
		if voters == count {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d nodes vote after %v, want %d", voters, memberPatience, count)
		}
	}
}

// TestMemberAdd is etcd's way: add the member, start it with what that printed, and wait for its name. A member that is started before it was
// added says what is missing, and waits for it.
func TestMemberAdd(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	old := c.Nodes[0]
	n := c.Add("--initial-cluster-state=existing")
	n.Set("--initial-cluster=" + old.Name + "=" + old.PeerURL() + "," + n.Name + "=" + n.PeerURL())
	if !c.Program.IsEtcd() { // etcd ends
		n.Start()
		command := "quorumctl member add " + n.Name + " --peer-urls=" + n.PeerURL()
		if _, ok := n.AwaitLog(command, exitPatience); !ok {
			t.Fatalf("%s does not name %q", n.Name, command)
		}
	}
	r := runTool(t, cluster.Etcdctl(t), c.Endpoints(0), "", []string{"member", "add", n.Name, "--peer-urls=" + n.PeerURL()})
	if r.code != 0 || !strings.Contains(r.stdout, `ETCD_INITIAL_CLUSTER_STATE="existing"`) {
		t.Fatalf("member add: exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
	if c.Program.IsEtcd() {
		n.Start()
	}
	awaitName(t, c, n)
	put(t, c, "key", "value")
	if got, err := c.Client(1).Get(t.Context(), "key", clientv3.WithSerializable()); err != nil {
		t.Errorf("through the new member: %v, %v", got, err)
	}
}

// awaitName waits until the first node lists a member with the name of n.
func awaitName(t *testing.T, c *cluster.Cluster, n *cluster.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), memberPatience)
	defer cancel()
	for {
		r, err := c.Client(0).MemberList(ctx)
		if err == nil && slices.ContainsFunc(r.Members, func(m *pb.Member) bool { return m.Name == n.Name }) {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("%s is not in the list: %v, %v", n.Name, r, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// TestJoinRefused: whoever cannot join ends with one line that says why, and the cluster does not notice.
func TestJoinRefused(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	member := c.Nodes[0]
	_, term := c.LeaderAfter(0)
	nobody := fmt.Sprintf("http://127.0.0.1:%d", cluster.ReservePort(t))
	for _, tt := range []struct {
		name  string
		flags []string
		code  int
		says  []string
	}{
		{"a URL where nobody is", []string{"--initial-advertise-peer-urls=" + nobody}, 2,
			[]string{"initial-advertise-peer-urls", nobody + ": connection refused when member", "--listen-peer-urls"}},
		{"a URL of the other member", []string{"--initial-advertise-peer-urls=" + member.PeerURL()}, 2,
			[]string{"initial-advertise-peer-urls", member.PeerURL() + ": a different process responded"}},
		{"the directory of the other member", []string{"--data-dir=" + member.Dir}, 1,
			[]string{member.Dir, "data directory is in use", "another process is using it"}},
	} {
		n := c.Add("--join=" + member.ClientURL())
		c.Nodes = c.Nodes[:1]
		r := cluster.Run(t, c.Program.Path, append(n.Args(), tt.flags...), exitPatience)
		if r.Code != tt.code || r.TimedOut {
			t.Errorf("%s: exit code %d, still running: %v", tt.name, r.Code, r.TimedOut)
		}
		line := onlyComplaint(t, r)
		for _, part := range tt.says {
			if !strings.Contains(line, part) {
				t.Errorf("%s: %s\nlacks %q", tt.name, line, part)
			}
		}
	}
	members, err := c.Client().MemberList(t.Context())
	if err != nil || len(members.Members) != 1 {
		t.Errorf("members: %v, %v", members, err)
	}
	if status, err := c.Status(0); err != nil || status.RaftTerm != term {
		t.Errorf("term %d before: %v, %v", term, status, err)
	}
}
