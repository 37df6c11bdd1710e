package backup

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestDamagedMember has an etcd of which one member has a damaged row, and does not know. No backup has it: another member is asked, and
// where there is none, the older snapshot stays.
func TestDamagedMember(t *testing.T) {
	c := cluster.Start(t, cluster.Config{Program: cluster.Etcd(t)})
	for range 5 {
		put(t, c, "k", "v")
	}
	c.AwaitEqual()
	damaged := c.Followers()[0]
	n := c.Nodes[damaged]
	n.Stop()
	rot(t, filepath.Join(n.Dir, "member", "snap", "db"))
	n.Start()
	n.AwaitReady()
	put(t, c, "k", "after")

	dir := t.TempDir()
	file, folder := filepath.Join(dir, "backup.db"), filepath.Join(dir, "backups")
	if err := os.WriteFile(file, []byte("older"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := ask(t, n.ClientAddr, 5, "snapshot", "save", file)
	if !strings.HasPrefix(r.Stderr, "Error: "+n.ClientAddr+": ") || !strings.Contains(r.Stderr, "does not follow") {
		t.Errorf("it says\n%s", r.Stderr)
	}
	if content, err := os.ReadFile(file); err != nil || string(content) != "older" {
		t.Errorf("the older snapshot is now %.20q, %v", content, err)
	}

	// The leader is asked only if no follower is there, or none that will do.
	both := n.ClientAddr + "," + c.Nodes[c.Leader()].ClientAddr
	if r := ask(t, both, 0, "snapshot", "save", file); !strings.Contains(r.Stderr, "Trying another member") {
		t.Errorf("it says\n%s", r.Stderr)
	}
	ctl(t, c, 0, "snapshot", "restore", file, "--data-dir", filepath.Join(dir, "of-a-file"))
	run := cluster.Background(t, cluster.Quorumctl(t), []string{"--endpoints", both, "backup", "run", "--to", folder})
	run.AwaitLine("is up to date", patience)
	stop(t, run, unix.SIGTERM)
	ctl(t, c, 0, "backup", "status", folder)
	ctl(t, c, 0, "snapshot", "restore", folder, "--data-dir", filepath.Join(dir, "of-a-chain"))
}

// rot changes the version in the second row of a key. etcd counts versions anew when it starts, and so does not notice.
func rot(t *testing.T, path string) {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	err = db.Update(func(tx *bbolt.Tx) error {
		cursor := tx.Bucket([]byte("key")).Cursor()
		cursor.First()
		row, value := cursor.Next()
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil {
			return err
		}
		kv.Version = 77
		value, err := proto.Marshal(&kv)
		if err != nil {
			return err
		}
		return tx.Bucket([]byte("key")).Put(bytes.Clone(row), value)
	})
	if err != nil {
		t.Fatal(err)
	}
}
