package e2e

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestSalvage corrupts the newest row of a key on a single member, in all commits, and recovers the other keys.
func TestSalvage(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	const key, newest = "salvaged", "the newest value"
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c, n := singleCluster(t)
	n.Restart()
	n.Stop()
	recoverAndReplace(t, n) // so that the WAL does not reach back to the bootstrap
	n.Restart()
	for _, value := range []string{"an older value", newest} {
		_, err := c.Client().Put(ctx, key, value)
		testkit.Must(t, err)
	}
	n.Stop()
	n.Restart()
	acked := putMany(t, c, 300)
	n.Stop()
	injure(t, filepath.Join(n.Dir, stateFile(t, n)), spoilKey(readState(t, n), newest))
	n.Start()
	if output := n.AwaitExit(time.Now(), time.Minute).Output; !said(output, "quorumctl recover") {
		t.Errorf("the refused start does not recommend recover:\n%s", strings.Join(output, "\n"))
	}

	offlineTool(t, 2, "recover", n.Dir, "--plan", "--raise-revision=false")
	if plan := offlineTool(t, 0, "recover", n.Dir, "--plan").Stdout; !strings.Contains(plan, `key "`+key+`", which is dropped`) {
		t.Errorf("the plan does not name the key:\n%s", plan)
	}
	recoverAndReplace(t, n)
	n.Restart()
	readRecovered(t, c, recoveryPlan{Revision: acked + 1_000_000}, acked)
	if r, err := c.Client().Get(ctx, key); err != nil || r.Count != 0 {
		t.Errorf("the dropped key: %v, %v", r, err)
	}
	n.Stop()
	offlineTool(t, 0, "check", "files", n.Dir)
}
