package takeover

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

var kills = flag.Uint64("kills", 1, "the number of seeds of TestKilledUnderLoad for each kind of cluster")

func TestKilledUnderLoad(t *testing.T) {
	t.Parallel()
	first := testkit.Seed(t)
	for name, sh := range map[string]shape{
		"one":        {nodes: 1},
		"one-auth":   {nodes: 1, auth: true},
		"three-auth": {nodes: 3, auth: true},
		"three-mtls": {nodes: 3, mTLS: true},
	} {
		for seed := first; seed < first+*kills; seed++ {
			t.Run(fmt.Sprintf("%s/%d", name, seed), func(t *testing.T) {
				t.Parallel()
				t.Logf("to repeat: QUORUMKV_SEED=%d go test -count=1 -run 'TestKilledUnderLoad/^%s$' ./e2e/takeover", seed, name)
				killUnderLoad(t, sh, seed)
			})
		}
	}
}

func killUnderLoad(t *testing.T, sh shape, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	s := startEtcd(t, sh, fmt.Sprintf("--snapshot-count=%d", 100+random.IntN(1000)))
	l := startLoad(s, seed)
	revision, err := l.await(100)
	must(t, err)
	must(t, errOf(s.connect("root", 0).Compact(deadline(t), revision-random.Int64N(50))))
	must(t, errOf(l.await(20+random.Int64N(400))))
	s.KillAll()
	l.stop()
	t.Logf("%d revisions acknowledged, %d transactions rejected; the database of %s lacks %d revisions",
		l.revision, l.rejected, s.Nodes[0].Name, max(0, l.revision-databaseRevision(t, s.Nodes[0])))

	want, etcdRevision := reference(s, l.revision)
	s.takeOver()
	for i, n := range s.Nodes {
		l.verify(s, i)
		got, revision := s.facts(i, l.revision)
		if diff := cmp.Diff(want[i], got); diff != "" {
			t.Errorf("%s at revision %d (-etcd +QuorumKV):\n%s", n.Name, l.revision, diff)
		}
		// With several members, the unacknowledged writes that survive depend on who is elected.
		if sh.nodes == 1 && revision != etcdRevision {
			t.Errorf("the revision is %d, but the restarted etcd is at %d", revision, etcdRevision)
		}
	}
	s.put(sh.nodes-1, "after")
	if sh.auth {
		if _, err := s.connect("app", 0).Put(deadline(t), "/root", "x"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
			t.Errorf("a write outside the user's range: %v", err)
		}
	}
}

// reference restarts etcd on copies of the data directories. It returns the facts of each member at a revision, and the newest revision.
func reference(s *site, revision int64) (all []facts, newest int64) {
	copies := s.t.TempDir()
	for _, n := range s.Nodes {
		run(s.t, "cp", "-a", "--sparse=always", n.Dir, copies)
		n.Set("--data-dir=" + filepath.Join(copies, n.Name))
	}
	s.StartAll()
	for i := range s.Nodes {
		var f facts
		f, newest = s.facts(i, revision)
		all = append(all, f)
	}
	s.KillAll()
	for _, n := range s.Nodes {
		n.Set("--data-dir=" + n.Dir)
	}
	must(s.t, os.RemoveAll(copies))
	return all, newest
}

// etcd begins a new WAL file after 64 MB. With this commit interval, the replay has to cross that boundary.
func TestSeveralWALFiles(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 1}, "--backend-batch-interval=1h")
	c, value := s.connect("root", 0), strings.Repeat("x", 1<<20)
	for i := range 66 {
		must(t, errOf(c.Put(deadline(t), fmt.Sprint(i), value)))
	}
	s.put(0, "last")
	want, revision := s.facts(0, 0)
	s.KillAll()
	files, err := filepath.Glob(filepath.Join(s.Nodes[0].Dir, "member", "wal", "*.wal"))
	if stored := databaseRevision(t, s.Nodes[0]); err != nil || len(files) < 2 || stored > 50 {
		t.Fatalf("the replay would not cross files: %v, the database is at revision %d (%v)", files, stored, err)
	}
	s.takeOver()
	if got, _ := s.facts(0, revision); !cmp.Equal(want, got) {
		t.Errorf("(-etcd +QuorumKV):\n%s", cmp.Diff(want, got))
	}
}
