package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// restoreEachMember restores the members one by one, under both of etcd's program names, and starts them.
func restoreEachMember(t *testing.T, members int, file string, flags ...string) *cluster.Cluster {
	t.Helper()
	c := cluster.New(t, cluster.Config{Nodes: members, Program: cluster.QuorumKV(t)})
	for i, n := range c.Nodes {
		n.Wipe()
		tool := filepath.Join(t.TempDir(), []string{"etcdutl", "etcdctl"}[i%2])
		must(t, os.Symlink(cluster.Quorumctl(t), tool))
		own := slices.DeleteFunc(n.Args(), func(arg string) bool {
			name, _, _ := strings.Cut(arg, "=")
			return !slices.Contains([]string{"--name", "--data-dir", "--initial-cluster", "--initial-cluster-token", "--initial-advertise-peer-urls"}, name)
		})
		if r := cluster.Run(t, tool, slices.Concat([]string{"snapshot", "restore", file}, own, flags), patience); r.Code != 0 {
			t.Fatalf("%s: exit code %d\n%s", tool, r.Code, r.Stderr)
		}
	}
	c.StartAll()
	return c
}

// TestRestoreUnderEtcdsNamesSkipsRevisions has a client that saw a write which the snapshot lacks.
func TestRestoreUnderEtcdsNamesSkipsRevisions(t *testing.T) {
	t.Parallel()
	old, file := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backup.db")
	put(t, old, "k", "saved")
	ctl(t, old, 0, "snapshot", "save", file)
	put(t, old, "k", "lost")
	seen := old.Revision(0)

	c := restoreEachMember(t, 3, file)
	put(t, c, "k", "another write")
	swap, err := c.Client().Txn(t.Context()).If(clientv3.Compare(clientv3.ModRevision("k"), "=", seen)).Then(clientv3.OpPut("k", "stale")).Commit()
	if must(t, err); swap.Succeeded {
		t.Error("a compare with the revision of a lost write succeeded")
	}
	put(t, c, "k", "a later write")
	limited, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for i := range c.Nodes {
		if r := <-c.Client(i).Watch(limited, "k", clientv3.WithRev(seen+1)); !errors.Is(r.Err(), rpctypes.ErrCompacted) {
			t.Errorf("member %d resumes the watch with %v, %v", i, r.Events, r.Err())
		}
	}

	if got := restoreEachMember(t, 2, file, "--exact-revisions").Revision(0); got != seen-1 {
		t.Errorf("--exact-revisions gives revision %d, want %d", got, seen-1)
	}
}
