package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// quorumctlAs returns a symbolic link to quorumctl with the given name, as the images have it.
func quorumctlAs(t *testing.T, name string) string {
	t.Helper()
	link := filepath.Join(t.TempDir(), name)
	if err := os.Symlink(quorumctlPath(t), link); err != nil {
		t.Fatal(err)
	}
	return link
}

// etcdSnapshot returns a snapshot of a real etcd at revision 32, compacted at 10.
func etcdSnapshot(t *testing.T) string {
	t.Helper()
	etcd := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.Etcd(t)})
	for i := range 30 {
		put(t, etcd, fmt.Sprintf("key%d", i%7), fmt.Sprint(i))
	}
	if _, err := etcd.Client().Delete(t.Context(), "key3"); err != nil {
		t.Fatal(err)
	}
	backup := filepath.Join(t.TempDir(), "backup.db")
	offlineTool(t, 0, "--endpoints", etcd.Nodes[0].ClientAddr, "compaction", "--physical", "10")
	offlineTool(t, 0, "--endpoints", etcd.Nodes[0].ClientAddr, "snapshot", "save", backup)
	etcd.Nodes[0].Stop()
	return backup
}

// TestEtcdutlOutput compares standard output and exit codes with etcd's own etcdutl.
func TestEtcdutlOutput(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	snapshot, err := os.ReadFile(etcdSnapshot(t))
	if err != nil {
		t.Fatal(err)
	}
	run := func(program, line string) cluster.Result {
		dir := t.TempDir() // etcd's hashkv writes to the file
		if err := os.WriteFile(filepath.Join(dir, "backup.db"), snapshot, 0o600); err != nil {
			t.Fatal(err)
		}
		return cluster.Run(t, program, strings.Fields(strings.ReplaceAll(line, "DIR", dir)), time.Minute)
	}
	ours := quorumctlAs(t, "etcdutl")
	const hash, restore = "hashkv DIR/backup.db ", "snapshot restore DIR/backup.db --data-dir DIR/new "
	for _, line := range []string{
		"version", "snapshot status DIR/backup.db -w table", "snapshot status DIR/none", "defrag", "defrag --data-dir DIR/none",
		hash, hash + "-w json", hash + "-w table", hash + "-w fields", hash + "-w protobuf", "hashkv DIR/none",
		hash + "--rev 9", hash + "--rev 10", hash + "--rev 20", hash + "--rev 33",
		restore, restore + "--data-dir DIR", restore + "--wal-dir DIR", restore + "--name other", restore + "extra",
		restore + "--bump-revision 5", restore + "--mark-compacted", restore + "--bump-revision 0",
		restore + "--initial-cluster default=http://127.0.0.1:2381",
	} {
		if got, want := run(ours, line), run(cluster.Etcdutl(t), line); got.Stdout != want.Stdout || got.Code != want.Code {
			t.Errorf("%s: exit code %d, %q\n%s\netcd's: exit code %d, %q\n%s", line, got.Code, got.Stdout, got.Stderr,
				want.Code, want.Stdout, want.Stderr)
		}
	}
}

// TestRestoreByRunbook follows the runbooks for etcd 3.4 and 3.5 that restore a single member without flags and move its directory member.
func TestRestoreByRunbook(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.New(t, cluster.Config{Nodes: 1})
	const script = `cd "$1" && "$2" snapshot restore "$3" && mkdir -p "$4" && mv default.etcd/member "$4"`
	args := []string{"-c", script, "sh", t.TempDir(), quorumctlAs(t, "etcdctl"), etcdSnapshot(t), c.Nodes[0].Dir}
	if r := cluster.Run(t, "sh", args, time.Minute); r.Code != 0 {
		t.Fatalf("exit code %d\n%s", r.Code, r.Stderr)
	}
	c.StartAll()
	if got, err := c.Client().Get(t.Context(), "key1"); err != nil || len(got.Kvs) != 1 || got.Header.Revision != 1_000_000_032 {
		t.Errorf("%v, %v", got, err)
	}
}

// TestRestorePerMember follows etcd's procedure, one restore for each member, with a different tool on each member.
func TestRestorePerMember(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	backup := etcdSnapshot(t)
	tools := []string{quorumctlAs(t, "etcdutl"), quorumctlAs(t, "etcdctl"), cluster.Etcdutl(t)}
	for _, bump := range []int64{0, 1000} {
		t.Run(fmt.Sprint("bump=", bump), func(t *testing.T) {
			c := cluster.New(t, cluster.Config{})
			for i, n := range c.Nodes {
				n.Wipe()
				args := slices.DeleteFunc(n.Args(), func(arg string) bool {
					name, _, _ := strings.Cut(arg, "=")
					return !slices.Contains([]string{"--name", "--data-dir", "--initial-cluster", "--initial-cluster-token",
						"--initial-advertise-peer-urls"}, name)
				})
				args = append(args, fmt.Sprint("--bump-revision=", bump), fmt.Sprint("--mark-compacted=", bump > 0))
				if r := cluster.Run(t, tools[i], append([]string{"snapshot", "restore", backup}, args...), time.Minute); r.Code != 0 {
					t.Fatalf("%s: exit code %d\n%s", tools[i], r.Code, r.Stderr)
				}
			}
			c.StartAll()
			for i := range c.Nodes {
				got, err := c.Client(i).Get(t.Context(), "key1")
				if err != nil || len(got.Kvs) != 1 || got.Kvs[0].ModRevision != 31 || got.Header.Revision != 32+bump {
					t.Errorf("member %d: %v, %v", i, got, err)
				}
			}
		})
	}
}
