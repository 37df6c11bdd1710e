package differential

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// restored is a cluster that begins anew from a snapshot at each restart, and has to go on as if nothing had happened. The snapshot is
// the oracle's, or its own where the oracle is killed.
type restored struct {
	*processes
	t      *testing.T
	oracle *processes
	times  [2]int // from the oracle's snapshots, and from its own
}

func (r *restored) restart(kill bool) {
	from, which := r.oracle, 0
	if kill {
		from, which = r.processes, 1
	}
	r.times[which]++
	folder, err := os.MkdirTemp(filepath.Dir(r.Nodes[0].Dir), "restore-") // from where it can be renamed
	if err != nil {
		r.t.Fatal(err)
	}
	file := filepath.Join(folder, "snapshot.db")
	saveSnapshot(r.t, from, file)
	r.KillAll()
	made := filepath.Join(folder, "restored")
	args := []string{"snapshot", "restore", file, "--data-dir", made, "--exact-revisions", "-w", "json"}
	for _, arg := range r.Nodes[0].Args() {
		if strings.HasPrefix(arg, "--initial-cluster=") {
			args = append(args, arg)
		}
	}
	out := cluster.Run(r.t, cluster.Quorumctl(r.t), args, time.Minute)
	if out.Code != 0 {
		r.t.Fatalf("quorumctl %s: exit code %d\n%s", strings.Join(args, " "), out.Code, out.Stderr)
	}
	var told struct {
		Snapshot struct {
			Revision int64
			HashKV   uint32
		}
	}
	if err := json.Unmarshal([]byte(out.Stdout), &told); err != nil {
		r.t.Fatal(err)
	}
	hash, ok := r.oracle.ask(0, 0, &pb.HashKVRequest{Revision: told.Snapshot.Revision}).message.(*pb.HashKVResponse)
	if !ok || hash.Hash != told.Snapshot.HashKV || hash.HashRevision != hash.Header.Revision {
		r.t.Errorf("the restore tells %+v, etcd says %v", told.Snapshot, hash)
	}
	for _, n := range r.Nodes {
		n.Wipe()
		if err := os.Rename(filepath.Join(made, n.Name), n.Dir); err != nil {
			r.t.Fatal(err)
		}
	}
	r.up()
}

// moved is the oracle. Where it is killed it begins anew from a snapshot of QuorumKV, which etcd's own tool restores.
type moved struct {
	*processes
	t    *testing.T
	ours *processes
	n    int // such restores
}

func (m *moved) restart(kill bool) {
	if !kill {
		m.processes.restart(false)
		return
	}
	m.n++
	file := filepath.Join(m.t.TempDir(), "snapshot.db")
	saveSnapshot(m.t, m.ours, file)
	m.KillAll()
	for _, n := range m.Nodes {
		n.Wipe()
		args := []string{"snapshot", "restore", file}
		for _, arg := range n.Args() {
			switch name, _, _ := strings.Cut(arg, "="); name {
			case "--name", "--data-dir", "--initial-cluster", "--initial-cluster-token", "--initial-advertise-peer-urls":
				args = append(args, arg)
			}
		}
		if out := cluster.Run(m.t, cluster.Etcdutl(m.t), args, time.Minute); out.Code != 0 {
			m.t.Fatalf("etcdutl %s: exit code %d\n%s", strings.Join(args, " "), out.Code, out.Stderr)
		}
	}
	m.up()
}

// saveSnapshot takes a snapshot as `etcdctl snapshot save` does.
func saveSnapshot(t *testing.T, from *processes, name string) {
	t.Helper()
	stream, err := from.Client().Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	file, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := io.Copy(file, stream); err != nil {
		t.Fatal(err)
	}
}

// TestRestore plays random histories against etcd and QuorumKV. In the middle of each, QuorumKV is replaced by what `quorumctl snapshot
// restore` makes of a snapshot of etcd; or both are replaced, each by what its own tool makes of a snapshot of QuorumKV. All answers before
// and after, and HashKV, have to be equal.
func TestRestore(t *testing.T) {
	seed := testkit.Seed(t)
	length, histories := 600, uint64(4)
	if testing.Short() {
		histories = 2
	}
	etcd := start(t, cluster.Config{Nodes: 1, Program: cluster.Etcd(t), Flags: etcdFlags})
	ours := &restored{processes: start(t, cluster.Config{Nodes: 3}), t: t, oracle: etcd}
	if ours.Program.IsEtcd() {
		t.Skip("etcd does not read our files")
	}
	oracle := &moved{processes: etcd, t: t, ours: ours.processes}
	r := newRunner(newPair(oracle, ours))
	r.pair.leases = true
	for n := range histories {
		h, found := r.history(seed+n, length, true)
		if found != nil {
			t.Errorf("history %d is answered differently\n%s", n, found)
			report(t, shrink(r.pair, h, shrinkBudget), fmt.Sprintf("failed-restore-%d.txt", seed+n))
			return
		}
	}
	if ours.times[0]+ours.times[1] != int(histories) {
		t.Errorf("%d restores in %d histories", ours.times, histories)
	}
	if oracle.n != ours.times[1] {
		t.Errorf("etcd was restored %d times from our snapshots, and we %d times", oracle.n, ours.times[1])
	}
	t.Logf("%d requests, %d restores of etcd's snapshots and %d of our own, by both", r.requests, ours.times[0], ours.times[1])
}
