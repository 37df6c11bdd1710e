package e2e

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/internal/drill/admin"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// awaitOutput repeats a quorumctl command until it has an exit code, and output that matches a pattern.
func awaitOutput(t *testing.T, endpoints []string, command string, code int, pattern string) (output string) {
	t.Helper()
	defer func() { t.Logf("quorumctl %s:\n%s", command, output) }()
	testkit.Eventually(t, command+" prints "+pattern, func() bool {
		r := cluster.Run(t, quorumctlPath(t), append(strings.Fields(command), "--endpoints="+strings.Join(endpoints, ",")), testkit.Timeout)
		output = r.Stdout + r.Stderr
		return r.Code == code && regexp.MustCompile(pattern).MatchString(output)
	})
	return output
}

func awaitBody(t *testing.T, n *cluster.Node, path, pattern string) {
	t.Helper()
	testkit.Eventually(t, n.Name+path+" returns "+pattern, func() bool {
		body, _ := n.Get(path)
		return regexp.MustCompile(pattern).MatchString(body)
	})
}

// status waits for a member for 70% of the election timeout, so its time limit applies to the default timeouts.
func TestStatusIsQuickWithAFrozenMember(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{InMemory: true})
	leader, followers := c.Leader(), c.Followers()
	frozen, frozenFirst := c.Nodes[followers[0]], c.Endpoints(followers[0], followers[1], leader)
	awaitOutput(t, frozenFirst, "status", 0, "The cluster is healthy")

	frozen.Pause()
	start := time.Now()
	awaitOutput(t, frozenFirst, "status", 0, `(?m)^`+frozen.Name+` +- +unreachable`)
	timelimit.Check(t, "status with a frozen member", time.Since(start), 1500*time.Millisecond)
}

func TestHealthOfAFaultyFollower(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{InMemory: true, Flags: []string{
		"--enable-drills", "--drills-token=" + doctorToken, "--election-timeout=3s", "--heartbeat-interval=200ms",
	}})
	leader, followers, all := c.Leader(), c.Followers(), c.Endpoints()
	faulty, other, own := c.Nodes[followers[0]], c.Nodes[followers[1]], c.Endpoints(followers[0])
	inject := func(rules fault.Rules) {
		testkit.Must(t, admin.SetFaults(t.Context(), c.Client(followers[0]).ActiveConnection(), doctorToken, rules, 10*time.Minute))
	}
	awaitOutput(t, all, "status", 0, `(?s)The cluster is healthy.*leader +up to date +0 `)
	awaitOutput(t, all, "status --can-stop "+other.Name, 0, "can be stopped")
	awaitOutput(t, all, "status --can-stop=", 128, "matches 0 members")
	awaitOutput(t, all, "status --can-stop n1 --can-stop n2", 128, "takes one member")

	inject(fault.Rules{Disk: fault.DiskStall})
	_, err := c.Client(leader).Put(t.Context(), "k", "v")
	testkit.Must(t, err)
	awaitOutput(t, all, "status --can-stop "+other.Name, 3, faulty.Name+" has a stalled disk")
	awaitOutput(t, all, "status --can-stop "+faulty.Name, 0, "can be stopped")
	awaitOutput(t, own, "container-health", 1, "cannot serve")
	awaitBody(t, faulty, "/readyz", "writes time out")
	awaitBody(t, faulty, "/livez", "^ok")
	awaitBody(t, c.Nodes[leader], "/metrics", "quorumkv_voters_margin 0")
	inject(fault.Rules{})
	awaitOutput(t, own, "container-health", 0, "")
	awaitOutput(t, all, "doctor", 0, "No problems found")

	inject(fault.Rules{Links: []fault.Link{{Peer: c.MemberIDs()[leader], In: true, Out: true, Drop: 1}}})
	for _, endpoints := range [][]string{all, c.Endpoints(leader)} {
		awaitOutput(t, endpoints, "doctor", 3, faulty.Name+" has a broken link to the leader "+c.Nodes[leader].Name)
	}
	inject(fault.Rules{})

	faulty.Pause()
	frozenFirst := c.Endpoints(followers[0], followers[1], leader)
	awaitOutput(t, frozenFirst, "top", 0, "Connected to ")
	awaitOutput(t, frozenFirst, "status", 0, faulty.Name+" is unreachable")

	separate := cluster.Start(t, cluster.Config{Nodes: 1, InMemory: true})
	awaitOutput(t, append(separate.Endpoints(), all...), "doctor", 3, `^CRITICAL \[split-cluster\]`)
}

func TestReplacedDataDirectory(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{InMemory: true})
	faulty, other, all := c.Nodes[0], c.Nodes[1], c.Endpoints()
	awaitOutput(t, all, "doctor", 0, "No problems found")

	original := faulty.Dir + ".moved"
	faulty.Pause()
	testkit.Must(t, os.Rename(faulty.Dir, original))
	testkit.Must(t, os.CopyFS(faulty.Dir, os.DirFS(original)))
	faulty.Continue()
	awaitOutput(t, all, "doctor", 3, `CRITICAL \[data-directory\] `+faulty.Name+" has lost its data directory")
	awaitOutput(t, all, "status --can-stop "+other.Name, 3, faulty.Name+" has lost its data directory")
	awaitOutput(t, all, "status --can-stop "+faulty.Name, 0, "can be stopped")
	awaitBody(t, faulty, "/livez", "^ok") // a restart would lose the open files
	faulty.Kill()
}

func TestBrokenLinkBetweenFollowers(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{InMemory: true, Flags: []string{"--enable-drills", "--drills-token=" + doctorToken}})
	leader, followers, all := c.Nodes[c.Leader()], c.Followers(), c.Endpoints()
	from, to := c.Nodes[followers[0]].Name, c.Nodes[followers[1]].Name
	awaitOutput(t, all, "status --links", 0, `(?m)^n2 +\S+s +- +\S+s\b`)
	awaitBody(t, leader, "/metrics", `(?s)quorumkv_links_broken 0.*quorumkv_voters_margin 1`)

	rules := fault.Rules{Links: []fault.Link{{Peer: c.MemberIDs()[followers[1]], Out: true, Drop: 1}}}
	testkit.Must(t, admin.SetFaults(t.Context(), c.Client(followers[0]).ActiveConnection(), doctorToken, rules, 10*time.Minute))
	awaitOutput(t, all, "status --can-stop "+leader.Name, 3, from+" cannot connect to "+to)
	awaitOutput(t, all, "status --can-stop "+to, 0, "can be stopped")
	awaitOutput(t, all, "doctor", 3, `(?s)\[partition\] .*`+from+" cannot connect to "+to+".*writes may stop if a voter fails")
	awaitOutput(t, all, "status --links", 0, `(?m)^`+from+` .*BROKEN`)
	awaitOutput(t, all, "status --links -w json", 0, `"state": ?"down"`)
	awaitBody(t, leader, "/metrics", `(?s)quorumkv_links_broken 1.*quorumkv_voters_margin 0`)
}

// Every winner of an election is killed, so no member has won more than one since its start.
func TestCrashLoopThatFollowsTheLeader(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{InMemory: true})
	for range 15 {
		n := c.Nodes[c.Leader()]
		n.Kill()
		c.Leader()
		n.Restart()
		r := cluster.Run(t, quorumctlPath(t), []string{"doctor", "--endpoints=" + n.ClientURL()}, testkit.Timeout)
		if strings.Contains(r.Stdout, "[elections]") {
			return
		}
	}
	t.Error("doctor does not report the elections")
}

func TestHealthAtTheQuota(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Nodes: 1, Flags: []string{"--quota-backend-bytes=1000000"}})
	var revision int64
	for range 100 {
		if r, err := c.Client().Put(t.Context(), "k", strings.Repeat("v", 20_000)); err == nil {
			revision = r.Header.Revision
		}
	}
	awaitOutput(t, c.Endpoints(), "endpoint health", 1, "NOSPACE")
	awaitBody(t, c.Nodes[0], "/health", `"false".*NOSPACE`)
	awaitBody(t, c.Nodes[0], "/health?exclude=NOSPACE", `"true"`)
	awaitBody(t, c.Nodes[0], "/readyz", "^ok")
	_, err := c.Client().Compact(t.Context(), revision)
	testkit.Must(t, err)
	awaitOutput(t, c.Endpoints(), "endpoint health", 0, "is healthy")

	awaitOutput(t, c.Endpoints(), "user add root:pw", 0, "")
	awaitOutput(t, c.Endpoints(), "auth enable", 0, "")
	awaitOutput(t, c.Endpoints(), "container-health", 0, "")
	awaitOutput(t, c.Endpoints(), "status --user root:pw", 0, "healthy")
}

func TestVolumeSnapshotsFromDifferentMoments(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Flags: []string{"--disk-ballast-bytes=-1", "--election-timeout=3s"}})
	ctx, cancel := context.WithTimeout(t.Context(), 2*testkit.Timeout)
	defer cancel()
	// The leader and one follower are copied. The third member keeps its newer directory.
	older, newest := []*cluster.Node{c.Nodes[c.Leader()], c.Nodes[c.Followers()[0]]}, c.Followers()[1]
	for _, n := range c.Nodes {
		n.Pause()
	}
	for _, n := range older {
		testkit.Must(t, os.CopyFS(n.Dir+".copy", os.DirFS(n.Dir)))
	}
	for _, n := range c.Nodes {
		n.Continue()
	}
	for range 50 {
		_, err := c.Client(newest).Put(ctx, "only on one member", "")
		testkit.Must(t, err)
	}
	c.KillAll()
	for _, n := range older {
		testkit.Must(t, os.RemoveAll(n.Dir))
		testkit.Must(t, os.Rename(n.Dir+".copy", n.Dir))
		n.Start()
	}
	c.AwaitHealthy()

	forked := c.Nodes[newest]
	forked.Start()
	if _, said := forked.AwaitLog("history has forked", testkit.Timeout); !said {
		t.Fatal("the member with the newest copy does not report the fork")
	}
	forked.AwaitExit(time.Now(), testkit.Timeout)

	c.KillAll()
	forked.Set("--force-new-cluster")
	forked.Restart()
	r, err := c.Client(newest).Get(ctx, "only on one member", clientv3.WithKeysOnly())
	if err != nil || r.Count != 1 {
		t.Errorf("the forked member has not kept its data: %v, %v", r, err)
	}
}
