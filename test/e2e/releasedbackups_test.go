package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestReleasedBackups restores continuous backups of earlier builds, one of each version of the format. All have the same story: before is
// put, then the backup begins, after is put twice, and before is deleted. The role reader is added meanwhile; c997e27 did not
// record such changes, which the restore must say.
func TestReleasedBackups(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	archives, err := filepath.Glob(filepath.Join(releasedDirs, "backups", "*.tar.gz"))
	if err != nil || len(archives) == 0 {
		t.Fatalf("find backups: %v (%d archives)", err, len(archives))
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			unpack(t, archive, folder)
			c := cluster.New(t, cluster.Config{Nodes: 1})
			c.Nodes[0].Wipe()
			args := []string{"snapshot", "restore", folder, "--data-dir", c.Nodes[0].Dir, initialCluster(t, c), "--exact-revisions"}
			if name := filepath.Base(archive); name == "50b973ac.tar.gz" || name == "compressed.tar.gz" {
				args = append(args, "--identity", filepath.Join(folder, "key.txt"))
			}
			r := offlineTool(t, 0, args...)
			c.StartAll()
			if filepath.Base(archive) == "c997e27.tar.gz" {
				if !strings.Contains(r.Stderr, "changes to users, roles and the authentication setting after the snapshot") {
					t.Errorf("no warning:\n%s", r.Stderr)
				}
			} else if _, err := c.Client().RoleGet(t.Context(), "reader"); err != nil || r.Stderr != "" {
				t.Errorf("reader: %v\n%s", err, r.Stderr)
			}
			got, err := c.Client().Get(t.Context(), "after")
			if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "3" || got.Kvs[0].Version != 2 || got.Header.Revision != 5 {
				t.Errorf("after: %v, %v", got, err)
			}
			if got, err := c.Client().Get(t.Context(), "before"); err != nil || got.Count != 0 {
				t.Errorf("before: %v, %v", got, err)
			}
		})
	}
}
