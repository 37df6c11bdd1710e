package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const patience = 30 * time.Second

// ctl runs quorumctl on a cluster and expects an exit code.
func ctl(t *testing.T, c *cluster.Cluster, code int, args ...string) cluster.Result {
	t.Helper()
	return ask(t, strings.Join(c.Endpoints(), ","), code, args...)
}

// ask is ctl with endpoints of its own.
func ask(t *testing.T, endpoints string, code int, args ...string) cluster.Result {
	t.Helper()
	r := cluster.Run(t, cluster.Quorumctl(t), append([]string{"--endpoints", endpoints}, args...), patience)
	if r.Code != code || r.TimedOut {
		t.Errorf("quorumctl %s: exit code %d, want %d; still running: %t\n%s%s", strings.Join(args, " "), r.Code, code, r.TimedOut,
			r.Stdout, r.Stderr)
	}
	return r
}

// sources are the servers that a backup can come from.
func sources(t *testing.T, test func(*testing.T, cluster.Program)) {
	for _, program := range []cluster.Program{cluster.Etcd(t), cluster.QuorumKV(t)} {
		t.Run(program.Name, func(t *testing.T) { test(t, program) })
	}
}

func put(t *testing.T, c *cluster.Cluster, key, value string, options ...clientv3.OpOption) {
	t.Helper()
	if _, err := c.Client().Put(t.Context(), key, value, options...); err != nil {
		t.Fatal(err)
	}
}

// TestSaveAndSince walks through a migration's proof: a snapshot has everything, or what it lacks is listed.
func TestSaveAndSince(t *testing.T) { sources(t, testSaveAndSince) }

func testSaveAndSince(t *testing.T, server cluster.Program) {
	c := cluster.Start(t, cluster.Config{Nodes: 1, Program: server})
	client, file := c.Client(), filepath.Join(t.TempDir(), "backup.db")

	ctl(t, c, 0, "snapshot", "save", file) // of an empty store
	ctl(t, c, 0, "snapshot", "since", file)
	for i := range 100 {
		put(t, c, fmt.Sprintf("k%02d", i%40), strings.Repeat("v", i*100))
	}
	if _, err := client.Delete(t.Context(), "k0", clientv3.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	if r := ctl(t, c, 1, "snapshot", "since", file); !strings.Contains(r.Stdout, "110 changes since revision 1") {
		t.Errorf("an empty snapshot:\n%s", r.Stdout)
	}

	r := ctl(t, c, 0, "snapshot", "save", file, "-w", "json")
	var saved struct{ Revision, Keys, Size int64 }
	if err := json.Unmarshal([]byte(r.Stdout), &saved); err != nil || saved.Revision != c.Revision(0) || saved.Keys != 30 {
		t.Errorf("it says %+v, %v; the revision is %d", saved, err, c.Revision(0))
	}
	if info, err := os.Stat(file); err != nil || info.Size() != saved.Size || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
	ctl(t, c, 0, "snapshot", "since", file)

	// A key that goes with its lease is no write.
	lease, err := client.Grant(t.Context(), 3600)
	if err != nil {
		t.Fatal(err)
	}
	put(t, c, "leased", "v", clientv3.WithLease(lease.ID))
	ctl(t, c, 0, "snapshot", "save", file)
	if _, err := client.Revoke(t.Context(), lease.ID); err != nil {
		t.Fatal(err)
	}
	if r := ctl(t, c, 0, "snapshot", "since", file); !strings.Contains(r.Stdout, "1 key went with a lease") {
		t.Errorf("after a lease has ended:\n%s", r.Stdout)
	}
	put(t, c, "forgotten", "v")
	if r := ctl(t, c, 1, "snapshot", "since", file); !strings.Contains(r.Stdout, `PUT "forgotten"`) {
		t.Errorf("after a write:\n%s", r.Stdout)
	}

	// What cannot be told is neither yes nor no.
	if _, err := client.Compact(t.Context(), c.Revision(0)); err != nil {
		t.Fatal(err)
	}
	if r := ctl(t, c, 2, "snapshot", "since", file); !strings.Contains(r.Stderr, "compacted") {
		t.Errorf("after a compaction:\n%s", r.Stderr)
	}
	other := cluster.Start(t, cluster.Config{Nodes: 1, Program: server})
	ctl(t, other, 2, "snapshot", "since", file) // at a lower revision
	for range saved.Revision + 20 {
		put(t, other, "other", "v")
	}
	if r := ctl(t, other, 2, "snapshot", "since", file); !strings.Contains(r.Stderr, "another") {
		t.Errorf("another cluster:\n%s", r.Stderr)
	}
}

// TestSaveWithoutQuorum asks a member that has lost the others.
func TestSaveWithoutQuorum(t *testing.T) { sources(t, testSaveWithoutQuorum) }

func testSaveWithoutQuorum(t *testing.T, server cluster.Program) {
	c := cluster.Start(t, cluster.Config{Program: server})
	put(t, c, "k", "v")
	c.AwaitEqual()
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	file := filepath.Join(t.TempDir(), "backup.db")
	r := ctl(t, c, 0, "snapshot", "save", file, "--command-timeout", "20s")
	if !strings.Contains(r.Stderr, "the latest writes may be missing") {
		t.Errorf("no warning:\n%s", r.Stderr)
	}
	var status struct{ TotalKey int }
	if err := json.Unmarshal([]byte(ctl(t, c, 0, "snapshot", "status", file, "-w", "json").Stdout), &status); err != nil || status.TotalKey != 1 {
		t.Errorf("%+v, %v", status, err)
	}
}

// TestSaveToFullDisk has space for one snapshot, but not for the next beside it.
func TestSaveToFullDisk(t *testing.T) {
	dir := t.TempDir()
	mount(t, dir, "size=128m")
	c := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.Etcd(t)})
	for i := range 16 {
		put(t, c, fmt.Sprint("k", i), strings.Repeat("v", 1<<20))
	}
	file := filepath.Join(dir, "backup.db")
	ctl(t, c, 0, "snapshot", "save", file)
	before, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	// The size of etcd's snapshot depends on how it has batched the puts.
	if err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_REMOUNT, fmt.Sprint("size=", len(before)*3/2)); err != nil {
		t.Fatal(err)
	}
	r := ctl(t, c, 5, "snapshot", "save", file)
	if !strings.HasPrefix(r.Stderr, "Error: ") || !strings.Contains(r.Stderr, "no space left") {
		t.Errorf("it says\n%s", r.Stderr)
	}
	if after, err := os.ReadFile(file); err != nil || string(after) != string(before) {
		t.Errorf("the older snapshot has changed: %v", err)
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) != 1 {
		t.Errorf("there are %v, %v", names, err)
	}
}

// mount mounts a small file system in memory, or skips the test where that is not allowed.
func mount(t *testing.T, dir, size string) {
	t.Helper()
	err := unix.Mount("tmpfs", dir, "tmpfs", 0, size)
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES) {
		t.Skipf("mount %s: %v: a small file system takes root", dir, err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
}

// TestSaveFromMemberThatIsBehind keeps a good snapshot when the only member that answers is stale, or has never had data.
func TestSaveFromMemberThatIsBehind(t *testing.T) {
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t)})
	put(t, c, "k", "1")
	c.AwaitEqual()
	behind := c.Nodes[c.Followers()[0]]
	behind.Stop()
	put(t, c, "k", "2")
	file := filepath.Join(t.TempDir(), "backup.db")
	ctl(t, c, 0, "snapshot", "save", file)
	good := ctl(t, c, 0, "snapshot", "status", file).Stdout
	c.KillAll()

	for _, why := range []string{"is at revision 2", "has no data"} {
		behind.Start()
		r := ask(t, behind.ClientURL(), 5, "snapshot", "save", file, "--dial-timeout", "20s", "--command-timeout", "25s")
		expectText(t, r.Stderr, why, "is unchanged")
		if now := ctl(t, c, 0, "snapshot", "status", file).Stdout; now != good {
			t.Errorf("the file is now %q, and was %q", now, good)
		}
		behind.Kill()
		behind.Wipe()
	}
}
