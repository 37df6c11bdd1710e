package backup

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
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

// TestInterruptedDownload ends a restore while its replay waits for a segment.
func TestInterruptedDownload(t *testing.T) {
	t.Parallel()
	bucket, parent, waiting := s3test.Start(t), t.TempDir(), make(chan struct{}, 1)
	overwrites{cluster: 1, began: someDay, keys: 10, seconds: 30, inSecond: 1}.write(t, archive.Destination{Store: bucket.Store(t, "backup")})
	proxy := bucket.Proxy(t, func(_ int, r *http.Request) s3test.Fault {
		if !strings.Contains(r.URL.Path, "/00000020-") {
			return s3test.Pass
		}
		select {
		case waiting <- struct{}{}:
		default:
		}
		return s3test.Delay(time.Hour)
	})
	restore := newHost(t, proxy.Env()).start("snapshot", "restore", bucket.URL("backup"), "--data-dir", filepath.Join(parent, "data"))
	select {
	case <-waiting:
	case <-time.After(bucketTimeout):
		t.Fatalf("the segment is not requested: %v", restore.Lines())
	}
	_, output := restore.End(unix.SIGINT)
	expectText(t, output, "Error: .*interrupted")
	if left, err := os.ReadDir(parent); err != nil || len(left) != 0 {
		t.Errorf("it left %v, %v", left, err)
	}
}
