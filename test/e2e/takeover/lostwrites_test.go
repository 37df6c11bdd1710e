package takeover

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// A preparation makes the next start of a stopped member create a new cluster.
type preparation func(t *testing.T, n *cluster.Node)

func byForce(_ *testing.T, n *cluster.Node) { n.Set("--force-new-cluster=true") }

func byRecover(t *testing.T, n *cluster.Node) {
	var plan struct{ Token string }
	must(t, json.Unmarshal([]byte(cluster.Run(t, cluster.Quorumctl(t), []string{"recover", n.Dir, "--plan", "-w", "json"}, timeout).Stdout), &plan))
	run(t, cluster.Quorumctl(t), "recover", n.Dir, "--accept-loss", plan.Token)
	must(t, errors.Join(os.RemoveAll(n.Dir), os.Rename(n.Dir+".recovered", n.Dir)))
	n.Unset("--initial-cluster")
}

// write puts a key through a member, and returns its revision.
func (s *site) write(node int, key string) int64 {
	s.t.Helper()
	resp, err := s.connect("app", node).Put(deadline(s.t), "/app/"+key, key)
	must(s.t, err)
	return resp.Header.Revision
}

// loseWrite stops all members after a write that the first member lacks, and returns the revision of that write.
func (s *site) loseWrite() int64 {
	s.write(0, "kept")
	s.expectKeys("kept")
	s.Nodes[0].Stop()
	lost := s.write(1, "lock")
	s.expectKeys("kept", "lock")
	s.KillAll()
	s.useQuorumKV()
	return lost
}

// A client that has seen a lost write repeats its compare-and-swap, and resumes its watch.
func TestClientsNoticeLostWrites(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		shape    shape
		takeOver bool
		prepare  preparation
	}{
		"force etcd's data": {shape{nodes: 3}, false, byForce},
		"force":             {shape{nodes: 3, mTLS: true}, true, byForce},
		"recover":           {shape{nodes: 3, auth: true}, true, byRecover},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startEtcd(t, tc.shape)
			if tc.takeOver {
				s.KillAll()
				s.takeOver()
			}
			lost := s.loseWrite()
			tc.prepare(t, s.Nodes[0])
			s.Nodes[0].Restart()
			s.expectKeys("kept")

			s.write(0, "lock")
			client := s.connect("app", 0)
			txn, err := client.Txn(deadline(t)).If(clientv3.Compare(clientv3.ModRevision("/app/lock"), "=", lost)).Commit()
			if err != nil || txn.Succeeded {
				t.Errorf("a compare with the lost revision %d: %v, error %v", lost, txn, err)
			}
			s.write(0, "lock")
			if resp := <-client.Watch(deadline(t), "/app/lock", clientv3.WithRev(lost+1)); !errors.Is(resp.Err(), rpctypes.ErrCompacted) {
				t.Errorf("the resumed watch got %v, error %v", resp.Events, resp.Err())
			}
		})
	}
}

// Installers force a sole voter routinely, first on etcd's data and then on ours.
func TestSoleVoterKeepsItsRevision(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 1})
	n, revision := s.Nodes[0], s.write(0, "key")
	for _, prepare := range []preparation{byForce, byRecover, byForce} {
		n.Stop()
		s.useQuorumKV()
		n.Unset("--force-new-cluster")
		prepare(t, n)
		n.Restart()
		if revision++; s.write(0, "key") != revision {
			t.Fatalf("the next write does not have revision %d", revision)
		}
	}
}

// The peer has restarted without a quorum, so it may not know that its last entry is committed.
func TestRecoveryBesideNewerData(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]preparation{"force": byForce, "recover": byRecover} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, shape{nodes: 5})
			s.takeOver()
			s.loseWrite()
			older, newer := s.Nodes[0], s.Nodes[1]
			newer.Start()
			prepare(t, older)
			older.Start()
			if _, refused := older.AwaitLog("on "+newer.Name+" (", 30*time.Second); !refused {
				t.Fatalf("the member does not name %s:\n%s", newer.Name, strings.Join(older.Log(20), "\n"))
			}
			older.AwaitExit(time.Now(), timeout)

			newer.Stop()
			older.Restart()
			s.expectKeys("kept")
		})
	}
}
