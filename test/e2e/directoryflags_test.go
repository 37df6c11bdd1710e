package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// mustNotStart starts a member whose flags do not fit its data directory.
func mustNotStart(t *testing.T, n *cluster.Node, says ...string) {
	t.Helper()
	begin := time.Now()
	n.Start()
	exit := n.AwaitExit(begin, exitPatience)
	last := exit.Output[len(exit.Output)-1]
	for _, text := range says {
		if exit.Code != 2 || !strings.Contains(last, text) {
			t.Errorf("%s ended with exit code %d, want 2 and %q:\n%s", n.Name, exit.Code, text, last)
		}
	}
}

// moveTo gives a node another peer URL, in --initial-cluster too.
func moveTo(n *cluster.Node, url string) {
	for _, arg := range n.Args() {
		if strings.HasPrefix(arg, "--initial-cluster=") {
			n.Set(strings.Replace(arg, n.PeerURL(), url, 1))
		}
	}
	n.Set("--listen-peer-urls="+url, "--initial-advertise-peer-urls="+url)
}

func freePeerURL(t *testing.T) string {
	return fmt.Sprintf("http://127.0.0.1:%d", cluster.ReservePort(t))
}

func byName(url string) string { return strings.Replace(url, "127.0.0.1", "localhost", 1) }

// memberCommand runs a subcommand of `quorumctl member` through a node.
func memberCommand(t *testing.T, via *cluster.Node, args ...string) {
	t.Helper()
	if r := runTool(t, quorumctlPath(t), []string{via.ClientURL()}, "", append([]string{"member"}, args...)); r.code != 0 {
		t.Fatalf("member %v: exit code %d\n%s%s", args, r.code, r.stdout, r.stderr)
	}
}

// One member is restored from a snapshot while its flags name the others.
func TestRestoredMemberBesideItsCluster(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{})
	c.AwaitEqual()
	n := c.Nodes[2]
	n.Stop()
	n.Wipe()
	offlineTool(t, 0, "snapshot", "restore", leaveBackup(t, 0), "--data-dir", n.Dir)
	othersServe(t, c, "before")
	for _, state := range []string{"existing", "auto"} {
		n.Set("--initial-cluster-state=" + state)
		mustNotStart(t, n, "separate single-member cluster", "--replace")
	}
	n.Set("--join="+c.Nodes[0].ClientURL(), "--replace=true")
	mustNotStart(t, n, "--replace is ignored", "separate single-member cluster")

	// Without the others, it may be the first member of a restored cluster. It stops when they are back with a quorum.
	c.StopAll()
	n.Restart()
	begin := time.Now()
	c.Nodes[0].Start()
	c.Nodes[1].Start()
	refusedIs(t, n, begin, "separate single-member cluster")
	othersServe(t, c, "after")
	n.Wipe()
	n.Restart()
	awaitVoters(t, c, 3)
}

// Neither a clone nor a swap of directories costs a member its place.
func TestClonedAndSwappedDirectories(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{})
	c.AwaitEqual()
	second, third := c.Nodes[1], c.Nodes[2]
	third.Stop()
	clone := c.Add("--join=" + c.Nodes[0].ClientURL())
	c.Nodes = c.Nodes[:3]
	exchangeDir(t, clone, copyDir(t, third.Dir))
	mustNotStart(t, clone, "the flags do not match this member's data directory", "cloned disk")
	third.Restart()
	mustNotStart(t, clone, "is a copy of the directory")
	clone.Set("--join=")
	mustNotStart(t, clone, "is a copy of the directory")

	second.Stop()
	third.Stop()
	second.Set("--initial-cluster-state=existing", "--data-dir="+third.Dir)
	mustNotStart(t, second, "data directory belongs to another member")
	second.Set("--data-dir=" + second.Dir)
	second.Start()
	third.Restart()
	c.AwaitEqual()
}

// A restore for several members makes one directory for each, below its --data-dir.
func TestNoBootstrapAboveRestoredDirectories(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.New(t, cluster.Config{})
	folder := restoreInto(t, c, leaveBackup(t, 0))
	n := c.Nodes[1]
	for _, state := range []string{"new", "auto"} {
		n.Set("--data-dir="+folder, "--initial-cluster-state="+state)
		mustNotStart(t, n, "--data-dir "+filepath.Join(folder, n.Name))
	}
	if names, err := os.ReadDir(folder); err != nil || len(names) != 3 {
		t.Errorf("the refused starts left %v, %v", names, err)
	}

	// Joining a running cluster hides no data.
	c.Nodes[0].Start()
	c.Nodes[2].Restart()
	n.Restart()
}

// A member that joined and outlived all others starts with the flags of the original cluster. The removed ones say why they stopped.
func TestLastMemberStartsWithOldFlags(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	growToThree(t, c)
	var all []string
	for _, n := range c.Nodes {
		all = append(all, n.Name+"="+n.PeerURL())
	}
	last := c.Nodes[2]

	for range 2 {
		removed := c.Nodes[0]
		begin := time.Now()
		removeMember(t, c, last, memberID(t, c, removed))
		exit := removed.AwaitExit(begin, exitPatience)
		line := exit.Output[len(exit.Output)-1]
		if exit.Code != 0 || !strings.Contains(line, "this member was removed from the cluster. To add it") {
			t.Errorf("%s ended with exit code %d and the line %s", removed.Name, exit.Code, line)
		}
		c.Nodes = c.Nodes[1:]
	}
	last.Stop()
	last.Set("--join=", "--initial-cluster="+strings.Join(all, ","), "--initial-cluster-state=new")
	last.Restart()
	put(t, c, "key", "alone")
}

// etcd's way to move a member: stop it, update its peer URL, start it there. Host names may also take the place of addresses.
func TestMemberIsMovedWhileStopped(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{})
	c.AwaitEqual()
	n, url := c.Nodes[2], freePeerURL(t)
	id := memberID(t, c, n)
	n.Stop()
	moveTo(n, url)
	mustNotStart(t, n, "where the cluster has no member", "quorumctl member update "+id)
	memberCommand(t, c.Nodes[0], "update", id, "--peer-urls="+url)
	n.Restart()

	renamed := c.Nodes[1]
	renamed.Stop()
	moveTo(renamed, byName(renamed.PeerURL()))
	renamed.Set("--listen-peer-urls=" + renamed.PeerURL())
	renamed.Restart()
	c.AwaitEqual()
}

// A member that joined may return at another address even if the others cannot confirm its name: here, the quorum needs its vote.
func TestJoinedMemberMovesWithoutQuorum(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	growToThree(t, c)
	c.AwaitEqual()
	n := c.Nodes[2]
	c.Nodes[1].Stop()
	n.Stop()
	moveTo(n, freePeerURL(t))
	n.Set("--name=clone")
	mustNotStart(t, n, "no quorum of the other members confirmed a move")
	n.Set("--name=" + n.Name)
	n.Restart()
	c.Nodes[1].Restart()
	c.AwaitEqual()
}

// When all addresses change, `member update` has no quorum. The refusal names a command that works.
func TestAllMembersMoved(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{})
	c.AwaitEqual()
	c.StopAll()
	n := c.Nodes[0]
	moveTo(n, freePeerURL(t))
	mustNotStart(t, n, "If all members have moved")
	command := regexp.MustCompile(`quorumctl (recover \S+ --plan)`).FindStringSubmatch(n.Log(1)[0])
	if command == nil {
		t.Fatalf("no command in %s", n.Log(1))
	}
	offlineTool(t, 0, strings.Fields(command[1])...)
}

// A single member that has moved warns of its old peer URL, and a newcomer reaches it at the URL in its own flags.
func TestJoinMemberWithOldPeerURL(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	first, url := c.Nodes[0], freePeerURL(t)
	first.Stop()
	moveTo(first, url)
	first.Restart()
	if !said(first.Log(100), "quorumctl member update "+memberID(t, c, first)+" --peer-urls="+url) {
		t.Error("the moved member does not name the update")
	}
	n := c.Add("--initial-cluster-state=existing")
	n.Set("--initial-cluster=" + first.Name + "=" + url + "," + n.Name + "=" + n.PeerURL())
	memberCommand(t, first, "add", n.Name, "--learner", "--peer-urls="+n.PeerURL())
	n.Restart()
}

// A host name and its address are the same peer URL: within the flags of a member, and between them and `member add`.
func TestPeerURLsInOtherSpellings(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.New(t, cluster.Config{Nodes: 1})
	first := c.Nodes[0]
	first.Set("--initial-cluster=" + first.Name + "=" + byName(first.PeerURL()))
	first.Restart()
	n := c.Add("--initial-cluster-state=existing")
	n.Set("--initial-cluster=" + first.Name + "=" + first.PeerURL() + "," + n.Name + "=" + n.PeerURL())
	memberCommand(t, first, "add", n.Name, "--learner", "--peer-urls="+strings.Replace(n.PeerURL(), "127.0.0.1", "LocalHost", 1))
	n.Restart()
	n.Stop()
	n.Restart()
}
