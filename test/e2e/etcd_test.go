package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestComingFromEtcd brings etcd's keys over with a snapshot, and then by starting on etcd's directory with other flags.
func TestComingFromEtcd(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	etcd := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.Etcd(t)})
	put(t, etcd, "key", "from etcd")
	file := filepath.Join(t.TempDir(), "snapshot.db")
	r := cluster.Run(t, cluster.Etcdctl(t), []string{"--endpoints", etcd.Nodes[0].ClientAddr, "snapshot", "save", file}, exitPatience)
	if r.Code != 0 {
		t.Fatalf("etcdctl snapshot save: exit code %d\n%s", r.Code, r.Stderr)
	}
	put(t, etcd, "key", "from etcd, later")
	etcd.StopAll()

	own := cluster.New(t, cluster.Config{Nodes: 1})
	expect := func(want string) {
		t.Helper()
		own.StartAll()
		if got, err := own.Client().Get(t.Context(), "key"); err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != want {
			t.Errorf("key: %v, %v; want %q", got, err, want)
		}
		own.StopAll()
	}
	offlineTool(t, 0, "snapshot", "restore", file, "--data-dir", own.Nodes[0].Dir)
	expect("from etcd")
	exchangeDir(t, own.Nodes[0], etcd.Nodes[0].Dir)
	expect("from etcd, later")
}

// TestEtcdOnOwnDirectory starts an etcd on the directory of a member, by mistake. It must not begin an empty store there, and the member
// goes on afterwards.
func TestEtcdOnOwnDirectory(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	own := cluster.Start(t, cluster.Config{Nodes: 1})
	put(t, own, "key", "value")
	own.StopAll()

	etcd := cluster.New(t, cluster.Config{Nodes: 1, Program: cluster.Etcd(t)})
	n := etcd.Nodes[0]
	n.Set("--data-dir=" + own.Nodes[0].Dir)
	if r := cluster.Run(t, etcd.Program.Path, n.Args(), exitPatience); r.TimedOut || r.Code == 0 || !strings.Contains(r.Stderr, "not a directory") {
		t.Errorf("exit code %d, still running: %v\n%s", r.Code, r.TimedOut, r.Stderr)
	}
	own.StartAll()
	if got, err := own.Client().Get(t.Context(), "key"); err != nil || len(got.Kvs) != 1 {
		t.Errorf("key: %v, %v", got, err)
	}
}

func put(t *testing.T, c *cluster.Cluster, key, value string) {
	t.Helper()
	if _, err := c.Client().Put(t.Context(), key, value); err != nil {
		t.Fatal(err)
	}
}
