package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestRemoveTheDead: `quorumctl member remove --dead` finds the leader through any member, and removes who is dead once it gets the token.
func TestRemoveTheDead(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Nodes: 3})
	followers := c.Followers()
	dead, through := c.Nodes[followers[0]], c.Endpoints(followers[1])
	id, leader := memberID(t, c, dead), memberID(t, c, c.Nodes[c.Leader()])
	remove := func(args ...string) toolResult {
		t.Helper()
		return runTool(t, quorumctlPath(t), through, "", append([]string{"member", "remove", "--dead"}, args...))
	}
	if r := remove(); r.code != 0 || !strings.HasPrefix(r.stdout, "No member is silent: the leader, member "+leader) {
		t.Errorf("all are up: exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
	dead.Kill()
	var plan struct {
		Silent []struct{ ID, Name string }
		Token  string
	}
	testkit.Eventually(t, "the leader takes "+dead.Name+" for silent", func() bool {
		r := remove("-w", "json")
		if err := json.Unmarshal([]byte(r.stdout), &plan); err != nil || r.code != 0 {
			t.Fatalf("exit code %d, %v\n%s%s", r.code, err, r.stdout, r.stderr)
		}
		return len(plan.Silent) == 1 && plan.Silent[0].ID == id && plan.Silent[0].Name == dead.Name
	})
	r := remove("--confirm", plan.Token)
	if want := fmt.Sprintf("Member %s (%s) removed from cluster ", id, dead.Name); r.code != 0 || !strings.HasPrefix(r.stdout, want) {
		t.Errorf("exit code %d\n%s%s, want %s", r.code, r.stdout, r.stderr, want)
	}
	if r := remove("--confirm", plan.Token); r.code != 0 || !strings.HasPrefix(r.stdout, "No member is silent") {
		t.Errorf("once more: exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
	if list, err := c.Client(followers[1]).MemberList(t.Context()); err != nil || len(list.Members) != 2 {
		t.Errorf("members: %v, %v", list, err)
	}
}
