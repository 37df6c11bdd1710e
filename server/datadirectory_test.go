package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/transport"
)

func mustStop(t *testing.T, members ...*running) {
	t.Helper()
	for _, r := range members {
		if err := r.stop(); err != nil {
			t.Fatal(err)
		}
	}
}

func expectKeys(t *testing.T, r *running, key string, want int64) {
	t.Helper()
	if got, err := r.client(t).Get(testContext(t), key); err != nil || got.Count != want {
		t.Fatalf("get %s: %v, error %v; want %d keys", key, got, err, want)
	}
}

func expectRefusal(t *testing.T, cfg Config, kind error, text string) {
	t.Helper()
	s, err := Open(t.Context(), cfg, nil)
	if err == nil {
		_ = s.Close()
	}
	if err == nil || kind != nil && !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want %v with %q", err, kind, text)
	}
}

func TestRemovingTheMemberFolderWipesANestedMember(t *testing.T) {
	cfg := anyPort(t)
	cfg.EtcdLayout = true
	r := run(t, cfg)
	put(t, r.client(t), "k", "v")
	mustStop(t, r)
	if top, err := os.ReadDir(cfg.DataDir); err != nil || len(top) != 1 || top[0].Name() != "member" {
		t.Fatalf("the data directory has %v, error %v", top, err)
	}

	cfg.EtcdLayout = false // an existing directory keeps its layout
	r = run(t, cfg)
	expectKeys(t, r, "k", 1)
	mustStop(t, r)

	if err := os.RemoveAll(filepath.Join(cfg.DataDir, datadir.Member)); err != nil {
		t.Fatal(err)
	}
	expectRefusal(t, cfg, datadir.ErrLayout, "move the folder member aside")
	if err := os.RemoveAll(filepath.Join(cfg.DataDir, "member")); err != nil {
		t.Fatal(err)
	}
	expectKeys(t, run(t, cfg), "k", 0)
}

// An empty folder "member" would swallow the one that an operator moves there next.
func TestFailedFirstStartLeavesNoMemberFolder(t *testing.T) {
	cfg := anyPort(t)
	cfg.EtcdLayout = true
	if err := os.MkdirAll(filepath.Join(cfg.DataDir, "old", "member", "snap"), 0o700); err != nil {
		t.Fatal(err)
	}
	expectRefusal(t, cfg, nil, "contains data directories")
	if _, err := os.Stat(filepath.Join(cfg.DataDir, "member")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the folder exists, or: %v", err)
	}
}

func TestWALDir(t *testing.T) {
	for _, nested := range []bool{false, true} {
		t.Run(fmt.Sprint("nested=", nested), func(t *testing.T) {
			cfg := anyPort(t)
			cfg.EtcdLayout, cfg.WALDir = nested, filepath.Join(t.TempDir(), "new", "wal")
			r := run(t, cfg)
			put(t, r.client(t), "k", "v")
			mustStop(t, r)
			if segments, _ := filepath.Glob(filepath.Join(cfg.WALDir, "quorumkv-*", "*.log")); len(segments) == 0 {
				t.Fatal("there is no WAL segment below --wal-dir")
			}

			other := cfg
			other.WALDir = t.TempDir()
			expectRefusal(t, other, nil, "ln -s")
			if err := os.Rename(cfg.WALDir, cfg.WALDir+".unmounted"); err != nil {
				t.Fatal(err)
			}
			expectRefusal(t, cfg, nil, "Mount the disk")
			if err := os.Rename(cfg.WALDir+".unmounted", cfg.WALDir); err != nil {
				t.Fatal(err)
			}

			for _, cfg.ForceNewCluster = range []bool{false, true, false} {
				r = run(t, cfg)
				expectKeys(t, r, "k", 1)
				mustStop(t, r)
			}
		})
	}
}

func TestForceNewCluster(t *testing.T) {
	for _, nested := range []bool{false, true} {
		t.Run(fmt.Sprint("nested=", nested), func(t *testing.T) {
			t.Parallel()
			configs := founders(t, 3)
			for i := range configs {
				configs[i].InitialClusterState, configs[i].Replace, configs[i].EtcdLayout = ClusterStateNew, false, nested
			}
			var members []*running
			for _, cfg := range configs {
				members = append(members, start(t, cfg, nil))
			}
			members[0].ready(t)
			revision := put(t, members[0].client(t), "k", "v")
			before, err := members[0].client(t).MemberList(testContext(t))
			if err != nil {
				t.Fatal(err)
			}
			forced := configs[0]
			forced.ForceNewCluster = true
			mustStop(t, members[0])
			expectRefusal(t, forced, takeover.ErrRefused, "Remove the flag")

			mustStop(t, members[1:]...)
			r := run(t, forced)
			after, err := r.client(t).MemberList(testContext(t))
			if err != nil || len(after.Members) != 1 || after.Header.MemberId != before.Header.MemberId || after.Header.ClusterId == before.Header.ClusterId {
				t.Fatalf("members before: %v, after: %v, error %v", before, after, err)
			}
			if got := put(t, r.client(t), "k2", "v"); got <= revision+1 {
				t.Errorf("the next revision is %d, which the dropped voters may have issued after %d", got, revision)
			}

			// A former peer stops, and does not start again. Nor can it be forced as well.
			second := configs[2]
			second.ForceNewCluster = true
			expectRefusal(t, second, takeover.ErrRefused, "already started with --force-new-cluster")
			former := start(t, configs[1], nil)
			if err := <-former.ended; !errors.Is(err, transport.ErrSuperseded) {
				t.Errorf("a former peer ended with %v", err)
			}
			former.ended <- nil
			mustStop(t, former)
			expectRefusal(t, configs[1], raftnode.ErrDisowned, "--force-new-cluster")
			expectRefusal(t, configs[1], raftnode.ErrDisowned, filepath.Join(former.start.Dir.Path, datadir.Refused))

			// The flag that is left in place does not shrink the cluster again.
			joiner := configs[1]
			joiner.DataDir, joiner.Join, joiner.InitialCluster = t.TempDir(), forced.AdvertisePeerURLs, joiner.InitialCluster[1:2]
			joined := run(t, joiner)
			expectKeys(t, joined, "k", 1)
			mustStop(t, r)
			r = run(t, forced)
			if again, err := r.client(t).MemberList(testContext(t)); err != nil || len(again.Members) != 2 || again.Header.ClusterId != after.Header.ClusterId {
				t.Errorf("after a restart with the flag: %v, error %v", again, err)
			}
		})
	}
}
