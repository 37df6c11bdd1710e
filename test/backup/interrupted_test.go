package backup

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/test/cluster"
)

// TestInterruptedRestore ends a restore into an existing folder halfway. A named pipe in place of a file of revisions holds it there.
func TestInterruptedRestore(t *testing.T) {
	c, folder, dir := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups"), t.TempDir()
	put(t, c, "k", "v")
	run := follow(t, c, folder)
	run.AwaitLine("is up to date", patience)
	stop(t, run, unix.SIGTERM)
	chains, _ := filepath.Glob(filepath.Join(folder, "2*"))
	pipe := filepath.Join(chains[0], chain.RevsName(1))
	if err := os.Remove(pipe); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"snapshot", "restore", folder, "--data-dir", dir}
	halfway := func() (*cluster.Command, *os.File) {
		restore := cluster.Background(t, cluster.Quorumctl(t), args)
		for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
			writer, err := os.OpenFile(pipe, os.O_WRONLY|unix.O_NONBLOCK, 0) // fails until the restore reads
			if err == nil {
				return restore, writer
			}
			if time.Since(began) > patience {
				t.Fatalf("%v\n%v", err, restore.Lines())
			}
		}
	}

	restore, writer := halfway()
	restore.Signal(unix.SIGINT)
	restore.AwaitLine("Interrupted", patience)
	writer.Close()
	_, output := restore.AwaitExit(patience)
	expectText(t, output, "the restore was interrupted")
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Fatalf("it left %v, %v", left, err)
	}

	restore, writer = halfway()
	defer writer.Close()
	restore.Signal(unix.SIGKILL)
	restore.AwaitExit(patience)
	expectText(t, ctl(t, c, 1, args...).Stderr, "an earlier restore was interrupted")
	n := cluster.New(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t)}).Nodes[0]
	n.Set("--data-dir=" + dir)
	n.Start()
	if _, ok := n.AwaitLog("snapshot restore", patience); !ok {
		t.Errorf("the server does not name the restore: %v", n.Log(10))
	}
	n.AwaitExit(time.Now(), patience)
}
