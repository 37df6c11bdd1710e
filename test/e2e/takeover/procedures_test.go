package takeover

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// expectRefusal starts a member that must exit with an error and change no file. It returns the member's output.
func expectRefusal(t *testing.T, n *cluster.Node) string {
	t.Helper()
	before := fingerprint(t, n.Dir)
	n.Start()
	exit := n.AwaitExit(time.Now(), timeout)
	if exit.Code == 0 {
		t.Errorf("%s exited with code 0", n.Name)
	}
	if diff := cmp.Diff(before, fingerprint(t, n.Dir)); diff != "" {
		t.Errorf("%s changed its directory (-before +after):\n%s", n.Name, diff)
	}
	return strings.Join(exit.Output, "\n")
}

func TestEtcdStartedByMistake(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 1})
	s.put(0, "before")
	s.StopAll()
	s.takeOver()
	s.put(0, "after")
	s.StopAll()

	s.useEtcd()
	n := s.Nodes[0]
	expectRefusal(t, n)
	n.Set("--force-new-cluster=true")
	expectRefusal(t, n)
	n.Unset("--force-new-cluster")

	s.takeOver()
	s.expectKeys("before", "after")
}

// rollBack types one of the manual's rollback commands in a member's data directory. walDir selects the command for a separate WAL.
func rollBack(t *testing.T, n *cluster.Node, walDir string) error {
	t.Helper()
	blocks := testkit.ShellBlocks(t, "../../../docs/migrate-from-etcd.md", "Roll back a takeover")
	command := blocks[0]
	if walDir != "" {
		command = blocks[1]
	}
	shell := exec.CommandContext(deadline(t), "sh", "-c", command)
	shell.Dir, shell.Env = n.Dir, append(os.Environ(), "WAL="+walDir)
	if output, err := shell.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", command, err, output)
	}
	return nil
}

// expectNoRollback checks that a rollback command fails, and leaves the folder "member" as it was.
func expectNoRollback(t *testing.T, n *cluster.Node) {
	t.Helper()
	before := fingerprint(t, filepath.Join(n.Dir, "member"))
	if rollBack(t, n, "") == nil {
		t.Error("the rollback command succeeded")
	}
	if diff := cmp.Diff(before, fingerprint(t, filepath.Join(n.Dir, "member"))); diff != "" {
		t.Errorf("the failed rollback changed files:\n%s", diff)
	}
}

func TestRollback(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 3}, "--snapshot-count=5")
	s.put(0, "before")
	s.KillAll()
	var original []map[string]string
	for _, n := range s.Nodes {
		original = append(original, fingerprint(t, filepath.Join(n.Dir, "member")))
	}
	s.takeOver()
	s.put(1, "dropped")
	s.StopAll()

	for i, n := range s.Nodes {
		must(t, rollBack(t, n, ""))
		if diff := cmp.Diff(original[i], fingerprint(t, filepath.Join(n.Dir, "member"))); diff != "" {
			t.Errorf("etcd's files of %s (-before the takeover +after the rollback):\n%s", n.Name, diff)
		}
	}
	s.useEtcd()
	s.StartAll()
	s.put(2, "with etcd")
	s.expectKeys("before", "with etcd")

	s.KillAll()
	s.takeOver()
	s.expectKeys("before", "with etcd")
	s.StopAll()
	expectNoRollback(t, s.Nodes[0]) // the files of the first rollback are in the way
}

func TestRestoredByEtcdutl(t *testing.T) {
	t.Parallel()
	source := startEtcd(t, shape{nodes: 1, auth: true})
	source.put(0, "saved")
	want, revision := source.facts(0, 0)
	stream, err := source.connect("root", 0).Snapshot(deadline(t))
	must(t, err)
	content, err := io.ReadAll(stream)
	snapshot := filepath.Join(t.TempDir(), "snapshot.db")
	must(t, errors.Join(err, stream.Close(), os.WriteFile(snapshot, content, 0o600)))
	source.KillAll()

	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			s := newSite(t, shape{nodes: nodes, auth: true})
			for _, n := range s.Nodes {
				n.Wipe()
				args := []string{"snapshot", "restore", snapshot}
				for _, arg := range n.Args() {
					switch name, _, _ := strings.Cut(arg, "="); name {
					case "--name", "--data-dir", "--initial-cluster", "--initial-cluster-token", "--initial-advertise-peer-urls":
						args = append(args, arg)
					}
				}
				run(t, cluster.Etcdutl(t), args...)
			}
			s.takeOver()
			for i := range s.Nodes {
				got, current := s.facts(i, revision)
				if got.Hash != want.Hash || current != revision || len(got.Members) != nodes || !cmp.Equal(got.Access, want.Access) {
					t.Errorf("%+v at revision %d; the snapshot's cluster had %+v at revision %d", got, current, want, revision)
				}
			}
			s.put(0, "after")
			s.expectKeys("saved", "after")
		})
	}
}

func TestForceNewCluster(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 3})
	s.put(1, "before")
	want, revision := s.facts(1, 0)
	s.KillAll()

	s.useQuorumKV()
	n := s.Nodes[1]
	n.Set("--force-new-cluster=true", "--exact-revisions=true") // the history is compared
	n.Restart()
	if got, _ := s.facts(1, revision); got.MemberID != want.MemberID || got.Hash != want.Hash || len(got.Members) != 1 {
		t.Errorf("the forced member has %+v; with etcd it had %+v", got, want)
	}
	s.put(1, "forced")
	n.Stop()
	n.Unset("--force-new-cluster")
	n.Restart() // --initial-cluster still lists three members
	s.expectKeys("before", "forced")
}

// Members that get no CPU time during the usual five seconds of the survey are not down.
func TestForceBesideStarvedMembers(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), InMemory: true})
	c.AwaitEqual()
	n := c.Nodes[0]
	n.Stop()
	c.Nodes[1].Pause()
	c.Nodes[2].Pause()
	n.Set("--force-new-cluster=true")
	n.Start()
	if _, ok := n.AwaitLog("it may only be slow", time.Minute); !ok {
		t.Fatal("the member does not wait for its peers")
	}
	c.Nodes[1].Continue()
	c.Nodes[2].Continue()
	if _, ok := n.AwaitLog("of its 3 voters are running", time.Minute); !ok {
		t.Fatal("the member does not refuse")
	}
	n.AwaitExit(time.Now(), time.Minute)
}

func TestWALDir(t *testing.T) {
	t.Parallel()
	walDir := filepath.Join(t.TempDir(), "wal")
	s := newSite(t, shape{nodes: 1}, "--backend-batch-interval=1h", "--wal-dir="+walDir)
	s.StartAll()
	s.put(0, "first")
	s.put(0, "second")
	s.facts(0, 0) // etcd 3.4 can respond to a write before it is in the WAL, but not to a later read
	s.KillAll()
	s.takeOver()
	s.put(0, "after")
	s.KillAll()

	s.useEtcd()
	expectRefusal(t, s.Nodes[0])
	s.takeOver()
	s.expectKeys("first", "second", "after")
	s.StopAll()

	expectNoRollback(t, s.Nodes[0])
	must(t, rollBack(t, s.Nodes[0], walDir))
	s.useEtcd()
	s.StartAll()
	s.expectKeys("first", "second")
}

// The replay cannot tell what etcd did with a denied write. The takeover is refused, and works after the operator has followed the advice.
func TestDeniedWriteInWAL(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 1, auth: true})
	s.StopAll()
	n := s.Nodes[0]
	n.Set("--backend-batch-interval=1h")
	s.StartAll()
	s.put(0, "allowed")
	if _, err := s.connect("app", 0).Put(deadline(t), "/denied", "x"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Fatalf("a write outside the user's range: %v", err)
	}
	s.put(0, "later")
	s.expectKeys("allowed", "later")
	s.KillAll()

	s.useQuorumKV()
	n.Start()
	if exit := n.AwaitExit(time.Now(), timeout); exit.Code == 0 || !strings.Contains(strings.Join(exit.Output, "\n"), "write any key") {
		t.Fatalf("exit code %d, and no advice", exit.Code)
	}

	s.useEtcd()
	s.StartAll()
	s.put(0, "any")
	s.StopAll()
	s.takeOver()
	s.expectKeys("allowed", "later", "any")
	if resp, err := s.connect("root", 0).Get(deadline(t), "/denied"); err != nil || resp.Count != 0 {
		t.Errorf("the denied key: %v, %v", resp, err)
	}
}
