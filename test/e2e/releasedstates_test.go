package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// stateFixtures has a directory for each unusual state in which an earlier build has left a cluster. Like those in [authFixtures], it
// contains cluster.tar.gz and data.txt. The README in [releasedDirs] says how each was recorded.
const stateFixtures = releasedDirs + "/states"

// releasedState is a stopped cluster with the data directories of a fixture.
type releasedState struct {
	*cluster.Cluster
	t   *testing.T
	dir string
}

func unpackState(t *testing.T, name string, members int) releasedState {
	t.Parallel()
	onlyQuorumKV(t)
	s := releasedState{t: t, dir: filepath.Join(stateFixtures, name)}
	s.Cluster = cluster.New(t, cluster.Config{Nodes: members, Movable: true, User: "root", Password: fixturePassword})
	unpack(t, filepath.Join(s.dir, "cluster.tar.gz"), filepath.Dir(s.Nodes[0].Dir))
	return s
}

// expectWhole checks the keys, leases, users and roles on every member, and that the cluster accepts a write.
func (s releasedState) expectWhole() {
	s.t.Helper()
	for i := range s.Nodes {
		s.Revision(i)
		matchFixture(s.t, s.dir, "data.txt", restorableData(s.t, s.Cluster, i))
	}
	checkFixtureAccess(s.t, s.Cluster)
}

// Build c4c9b72 has quarantined the sound state files of all members of a restored cluster, after one watch from the first revision. This
// build must use those directories as they are, and serve the same watch.
func TestQuarantinedByRelease(t *testing.T) {
	s := unpackState(t, "quarantined-c4c9b72", 3)
	for _, n := range s.Nodes {
		match(t, n, "state", "*", "condemned")
	}
	if r := offlineTool(t, 0, "check", "files", s.Nodes[0].Dir); !strings.Contains(r.Stdout, "quarantine") {
		t.Errorf("check files does not mention the quarantine:\n%s", r.Stdout)
	}
	offlineTool(t, 0, "recover", s.Nodes[0].Dir, "--plan")

	s.StartAll()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	first := s.AwaitEqual() - 1 // the only write after the restore has put the key "new"
	for i, n := range s.Nodes {
		r := <-s.Client(i).Watch(ctx, "new", clientv3.WithRev(first))
		if r.Err() != nil || len(r.Events) != 1 || r.Events[0].Kv.ModRevision != first+1 {
			t.Errorf("%s: watch from the first revision: %v, %v", n.Name, r.Events, r.Err())
		}
		if left, _ := filepath.Glob(filepath.Join(n.Dir, "state", "*", "condemned")); len(left) > 0 {
			t.Errorf("%s is still quarantined: %v", n.Name, left)
		}
	}
	s.expectWhole()
}

// Release 0.1.0 installs a snapshot through a file in snap/. Its member n3 was killed at each stage of an installation.
func TestReleasedInterruptedInstall(t *testing.T) {
	t.Parallel()
	for _, stage := range []string{"staged", "wal-reset", "switched"} {
		t.Run(stage, func(t *testing.T) {
			s := unpackState(t, "install-"+stage+"-e3aa914e", 3)
			n := s.Nodes[2]
			match(t, n, "snap", "*.db")
			s.StartAll()
			s.expectWhole()
			if installed, _ := n.Metric("quorumkv_snapshots_installed_total"); stage != "staged" && installed != 0 {
				t.Errorf("%s has fetched %v snapshots instead of finishing the installation", n.Name, installed)
			}
			expectInstallCleanedUp(t, n, stage)
		})
	}
}

// Release 0.1.0 leaves the fence of a recovery pending. After an upgrade, the members that have joined at the former peer URLs must not be
// taken for the old cluster.
func TestUpgradeWithAPendingFence(t *testing.T) {
	s := unpackState(t, "pending-fence-e3aa914e", 3)
	recovered := s.Nodes[0]
	if fence, err := os.ReadFile(filepath.Join(recovered.Dir, "supersedes")); !strings.Contains(string(fence), `"pending"`) {
		t.Fatalf("the fixture has no pending fence: %v\n%s", err, fence)
	}
	for i, n := range s.Nodes {
		n.Unset("--initial-cluster", "--initial-cluster-state")
		n.Set("--join=" + s.Nodes[(i+1)%len(s.Nodes)].ClientURL())
	}
	s.Nodes[1].Start()
	s.Nodes[2].Restart() // these two have a quorum when the recovered member asks
	s.StartAll()
	s.expectWhole()
}

// A takeover keeps the member's files below member/. Release 0.5.0 also keeps the file member/snap/db there.
func TestReleasedTakeover(t *testing.T) {
	t.Parallel()
	for _, dir := range fixtureDirs(t, stateFixtures+"/takeover-*") {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			s := unpackState(t, filepath.Base(dir), 1)
			match(t, s.Nodes[0], "member", "quorumkv", "identity")
			s.StartAll()
			s.Nodes[0].Kill() // the first start may have changed the layout
			s.StartAll()
			s.expectWhole()
		})
	}
}

// TestRecordTakeover lets the commit of -record take over from etcd.
func TestRecordTakeover(t *testing.T) {
	old := releaseToRecord(t)
	c := newAuthCluster(t, cluster.Etcd(t))
	c.StartAll()
	writeFixtureKeys(t, c.Client(), "etcd")
	addFixtureUsers(t, c, old.Quorumctl)
	fixturePut(t, c.Client(), "after-the-users")
	c.StopAll()
	c.Nodes[0].Use(old.Server)
	c.Nodes[0].Set("--disk-ballast-bytes=-1")
	c.StartAll()
	writeFixtureKeys(t, c.Client(), "taken-over")
	recordState(t, c, "takeover-"+*record, restorableData(t, c, 0))
}

// recordState kills the members, and writes a directory in [stateFixtures].
func recordState(t *testing.T, c *cluster.Cluster, name, data string) {
	c.KillAll()
	dir := filepath.Join(stateFixtures, name)
	testkit.Must(t, os.MkdirAll(dir, 0o755))
	write(t, filepath.Join(dir, "data.txt"), data)
	pack(t, filepath.Dir(c.Nodes[0].Dir), filepath.Join(dir, "cluster.tar.gz"))
}
