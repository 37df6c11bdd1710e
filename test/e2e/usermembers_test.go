package e2e

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestMembersWithUsers changes the members of a cluster while authentication is on. Newcomers have no password: each says what root has to
// type, which the test does as it is said, and waits for that.
func TestMembersWithUsers(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	const password = "secret"
	c := cluster.Start(t, cluster.Config{User: "root", Password: password})
	quorumctl := func(args ...string) string {
		t.Helper()
		r := runTool(t, quorumctlPath(t), c.Endpoints(0), password+"\n", args)
		if r.code != 0 {
			t.Fatalf("quorumctl %s: exit code %d\n%s%s", strings.Join(args, " "), r.code, r.stdout, r.stderr)
		}
		return r.stdout
	}
	quorumctl("user", "add", "root", "--interactive=false")
	quorumctl("auth", "enable")
	// typed reads commands from the log of a newcomer, and types them.
	typed := func(n *cluster.Node, text string, more ...string) {
		t.Helper()
		line, ok := n.AwaitLog(text, exitPatience)
		if !ok {
			t.Fatalf("%s does not say %q:\n%s", n.Name, text, lastLines(n.Log(60)))
		}
		commands := regexp.MustCompile("`quorumctl ([^`]+)`").FindAllStringSubmatch(line, -1)
		if len(commands) == 0 || !strings.Contains(line, "member add "+n.Name+" ") {
			t.Errorf("no command that adds %s is in %q", n.Name, line)
		}
		for _, command := range commands {
			quorumctl(append(strings.Fields(command[1]), more...)...)
		}
	}

	lost := c.Nodes[2]
	lost.Kill()
	lost.Wipe()
	lost.Set("--join="+c.Nodes[0].PeerURL(), "--replace=true")
	lost.Start()
	typed(lost, "can replace members")
	awaitVoters(t, c, 3)

	joined := c.Add("--join=" + c.Nodes[0].PeerURL())
	joined.Start()
	typed(joined, "adds members")
	awaitName(t, c, joined)

	observer := c.Add("--join="+c.Nodes[0].PeerURL(), "--observer=true")
	observer.Start()
	typed(observer, "adds members", "--learner")
	awaitName(t, c, observer)
	if s, err := c.Status(len(c.Nodes) - 1); err != nil || !s.IsLearner {
		t.Errorf("the observer votes: %v, %v", s, err)
	}

	listed := c.Add("--initial-cluster-state=existing") // etcd's way
	listed.Set("--initial-cluster=" + c.Nodes[0].Name + "=" + c.Nodes[0].PeerURL() + "," + listed.Name + "=" + listed.PeerURL())
	quorumctl("--user", "root", "member", "add", listed.Name, "--peer-urls="+listed.PeerURL())
	listed.Start()
	awaitName(t, c, listed)

	stranger := c.Add("--join=" + c.Nodes[0].ClientURL())
	stranger.Start()
	if _, ok := stranger.AwaitLog("set --join to a peer URL", exitPatience); !ok {
		t.Errorf("whoever asks at a URL for clients is not told to ask elsewhere:\n%s", lastLines(stranger.Log(60)))
	}
	stranger.Kill()
	c.Nodes = c.Nodes[:len(c.Nodes)-1]

	joined.Kill()
	id := memberID(t, c, joined)
	leader := c.Nodes[c.Leader()].ClientURL() // the password goes only to given endpoints
	var plan struct {
		Silent []struct{ ID string }
		Token  string
	}
	testkit.Eventually(t, "the leader takes "+joined.Name+" for silent", func() bool {
		if err := json.Unmarshal([]byte(quorumctl("--user", "root", "--endpoints", leader, "member", "remove", "--dead", "-w", "json")), &plan); err != nil {
			t.Fatal(err)
		}
		return len(plan.Silent) == 1 && plan.Silent[0].ID == id
	})
	quorumctl("--user", "root", "--endpoints", leader, "member", "remove", "--dead", "--confirm", plan.Token)
	if members := quorumctl("--user", "root", "member", "list"); strings.Contains(members, id) || strings.Count(members, "started") != 5 {
		t.Errorf("members:\n%s", members)
	}
}
