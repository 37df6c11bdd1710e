package e2e

import (
	"context"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/planted"
)

const poisonKey, plantedPanic = "poison", "planted by the test"

// buildPoisoned builds a program that panics when it applies a put of poisonKey.
func buildPoisoned(t *testing.T, command string) string {
	const put = "func (m *Machine) put(req *pb.PutRequest, want bool) (Response, error) {\n"
	tree, err := planted.FindTree()
	testkit.Must(t, err)
	binary, err := tree.Build(t.TempDir(), command, []planted.Edit{{
		File: "storage/apply/put.go", Old: put, New: put + `if string(req.Key) == "` + poisonKey + `" { panic("` + plantedPanic + `") }` + "\n",
	}})
	testkit.Must(t, err)
	return binary
}

// TestCrashLoop rehearses docs/disaster-recovery.md#end-a-crash-loop. The cluster has one member, because in a larger cluster it depends
// on timing which members learn that the entry is committed before the others crash.
//
// The test is not parallel, so that the compiler does not take the processors from other tests.
func TestCrashLoop(t *testing.T) {
	onlyQuorumKV(t)
	const warning = "possible crash loop"
	quorumctl := buildPoisoned(t, planted.Quorumctl)
	c := cluster.Start(t, cluster.Config{Nodes: 1, InMemory: true, Program: cluster.Program{Name: "quorumkv", Path: buildPoisoned(t, planted.Server)}})
	n := c.Nodes[0]
	acked := putMany(t, c, 300)

	n.MayPanic(plantedPanic)
	sendPoison(t, c)
	for restart := 1; restart <= 3; restart++ {
		n.Start()
		output := n.AwaitExit(time.Now(), time.Minute).Output
		if !said(output, plantedPanic) || said(output, warning) != (restart == 3) {
			t.Fatalf("restart %d: want the panic, and the warning at the third restart:\n%s", restart, strings.Join(output, "\n"))
		}
	}
	if report := offlineTool(t, 0, "check", "files", n.Dir).Stdout; !strings.Contains(report, "#end-a-crash-loop") {
		t.Errorf("check files does not mention the crash loop:\n%s", report)
	}

	// recoverAndFind runs the command, and returns the part of its output that the operator copies.
	recoverAndFind := func(code int, pattern string, flags ...string) []string {
		r := cluster.Run(t, quorumctl, append([]string{"recover", n.Dir}, flags...), time.Minute)
		found := regexp.MustCompile(pattern).FindString(r.Stdout + r.Stderr)
		if r.Code != code || found == "" {
			t.Fatalf("recover %v: exit code %d, want %d and %q:\n%s%s", flags, r.Code, code, pattern, r.Stdout, r.Stderr)
		}
		return strings.Fields(found)
	}
	before := digestDir(t, n.Dir)
	planFlags := recoverAndFind(2, `--plan --stop-before-index \d+`, "--plan")
	acceptFlags := recoverAndFind(0, `--accept-loss .*`, planFlags...)
	recoverAndFind(0, "of the new cluster", acceptFlags...)
	if digestDir(t, n.Dir) != before {
		t.Error("recover has changed the old directory")
	}

	testkit.Must(t, os.Rename(n.Dir, n.Dir+".old"))
	testkit.Must(t, os.Rename(n.Dir+".recovered", n.Dir))
	n.Unset("--initial-cluster", "--initial-cluster-state")
	for range 3 {
		n.Restart()
		readRecovered(t, c, recoveryPlan{Revision: acked + 1_000_000}, acked)
		if said(n.Stop().Output, warning) {
			t.Error("the recovered member warns of a crash loop")
		}
	}
}

// sendPoison puts poisonKey, waits for the crash, and then stops the client.
func sendPoison(t *testing.T, c *cluster.Cluster) {
	var sending sync.WaitGroup
	defer sending.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	sending.Go(func() { _, _ = c.Client().Put(ctx, poisonKey, "") })
	c.Nodes[0].AwaitExit(time.Now(), time.Minute)
}
