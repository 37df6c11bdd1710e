package main

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// runCapacity runs a capacity test, checks that it leaves no files, and returns its exit code and its output.
func runCapacity(ctx context.Context, t *testing.T, plan capacityPlan) (code int, output string) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	if err := os.MkdirAll(filepath.Join(dir, "quorumkv-capacity-killed", "n1"), 0o700); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	code = newHost(&out).run(func(h *host) { testCapacity(ctx, h, &out, plan) })
	if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
		t.Errorf("the test has left %v (%v)", left, err)
	}
	return code, out.String()
}

func TestCapacityNeedsSpace(t *testing.T) {
	if code, out := runCapacity(t.Context(), t, capacityOf(1e6, 3)); code == 0 || !strings.Contains(out, "set TMPDIR to a larger disk") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// TestCapacity runs the capacity test at a tiny size, also with faults that it must report.
func TestCapacity(t *testing.T) {
	testkit.SkipIfShort(t, "starts clusters")
	var interrupt context.CancelFunc
	for _, tc := range []struct {
		name    string
		members int
		fault   func(*capacityRun) // replaces the steps after the first
		want    string
	}{
		{"two members", 2, nil, "Passed"},
		{"three members", 3, nil, "Passed"},
		{"election", 3, func(c *capacityRun) {
			members := c.s.cluster
			_, err := members.Client(members.Leader()).MoveLeader(c.ctx, members.MemberIDs()[members.Followers()[0]])
			c.check("move the leader", err)
		}, "there was an election"},
		{"failed write", 2, func(c *capacityRun) {
			_, err := c.s.cluster.Client().Delete(c.ctx, "/registry/leases/", clientv3.WithPrefix())
			c.check("delete the node leases", err)
			for failures := 0; failures == 0 && c.ctx.Err() == nil; failures, _ = c.load.Failures() {
				c.wait(errorPause)
			}
		}, "writes failed"},
		{"dead member", 2, func(c *capacityRun) {
			c.s.cluster.Nodes[0].Kill()
			<-c.ctx.Done()
		}, "n1 has died"},
		{"interrupt", 2, func(*capacityRun) { interrupt() }, "interrupted"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			plan := capacityPlan{profile: tinySize().kubernetes.background(5e6), members: tc.members, steady: 200 * time.Millisecond,
				steps: capacitySteps, timeout: tinySize().timeout}
			if tc.fault != nil {
				plan.steps = append(slices.Clone(plan.steps[:1]), capacityStep{tc.name, func(c *capacityRun) time.Duration {
					tc.fault(c)
					return 0
				}})
			}
			var ctx context.Context
			ctx, interrupt = context.WithCancel(t.Context())
			defer interrupt()
			code, out := runCapacity(ctx, t, plan)
			t.Log(out)
			if (code == 0) != (tc.fault == nil) || !strings.Contains(out, tc.want) {
				t.Errorf("exit code %d, and the output must contain %q", code, tc.want)
			}
		})
	}
}
