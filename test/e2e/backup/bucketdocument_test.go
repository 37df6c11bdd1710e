package backup

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
)

// TestBucketDocument types the commands of docs/backup-s3.md, from the creation of a key to a read from a restored member.
func TestBucketDocument(t *testing.T) {
	t.Parallel()
	needAge(t)
	bucket, c, dir := s3test.Start(t), single(t, cluster.QuorumKV(t)), t.TempDir()
	placeholders := strings.NewReplacer(
		"s3://BUCKET", bucket.URL(""), "=ACCESS_KEY", "="+s3test.AccessKey, "=SECRET_KEY", "="+s3test.SecretKey, "eu-central-1", s3test.Region,
		":32379", ":"+strconv.Itoa(cluster.ReservePort(t)), ":32380", ":"+strconv.Itoa(cluster.ReservePort(t)))
	var blocks []string
	for _, heading := range []string{"Back up and verify a restore", "Encryption"} {
		for _, block := range testkit.ShellBlocks(t, "../../../docs/backup-s3.md", heading) {
			blocks = append(blocks, strings.TrimSpace(placeholders.Replace(block)))
		}
	}

	h := newHost(t, bucket.Env()).near(c).with("AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "AWS_REGION=",
		"PATH="+filepath.Dir(cluster.Quorumctl(t))+":"+os.Getenv("PATH"))
	setup := "cd '" + dir + "'\n"
	shell := func(commands string) []string { return h.with("sh", "-ec", setup+commands).env }
	var member *cluster.Command
	var output string
	for _, block := range blocks {
		switch {
		case strings.HasPrefix(block, "export "):
			setup += block + "\n"
		case strings.HasPrefix(block, "quorumctl backup run"):
			cluster.Background(t, "env", shell("exec "+block)).AwaitLine("is up to date", bucketTimeout)
		case strings.HasPrefix(block, "quorumkv "):
			member = cluster.Background(t, "env", shell("exec "+block))
			member.AwaitLine("ready to serve client requests", patience)
		default:
			if strings.HasPrefix(block, "rm ") {
				stop(t, member, unix.SIGINT)
			}
			block, waits := strings.CutSuffix(block, "sleep 15")
			r := cluster.Run(t, "env", shell(block), bucketTimeout)
			if output += r.Stdout; r.Code != 0 || strings.Contains(r.Stderr, "Warning") {
				t.Fatalf("%s\nexit code %d\n%s%s", block, r.Code, r.Stdout, r.Stderr)
			}
			if waits { // for the event, which a busy machine may delay
				newHost(t, bucket.Env()).awaitComplete(bucket.URL("production/continuous"))
			}
		}
	}
	expectText(t, output, "everything written until .* is there\n", "backup-test\nwritten after the snapshot\n")
	h.run(0, "snapshot", "status", filepath.Join(dir, "backup.db"))
}
