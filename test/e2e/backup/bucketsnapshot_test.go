package backup

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
)

// fill adds values of 1 MiB.
func fill(t *testing.T, c *cluster.Cluster, from, to int) {
	t.Helper()
	value := strings.Repeat(secret, (1<<20)/len(secret))
	for i := from; i < to; i++ {
		put(t, c, fmt.Sprint("large", i), value)
	}
}

// TestEncryptedSnapshots takes a snapshot of several upload parts through every command, in a bucket and in a directory.
func TestEncryptedSnapshots(t *testing.T) {
	t.Parallel()
	sources(t, testEncryptedSnapshots)
}

func testEncryptedSnapshots(t *testing.T, server cluster.Program) {
	bucket, c, dir, temp := s3test.Start(t), single(t, server), t.TempDir(), t.TempDir()
	fill(t, c, 0, 20)
	recipient, identity := newKey(t)
	spareRecipient, spareIdentity := newKey(t)
	h := newHost(t, flakyProxy(t, bucket).Env()).near(c).with("QUORUMCTL_TEMP_DIR=" + temp)
	etcdutl := filepath.Join(t.TempDir(), "etcdutl")
	must(t, os.Symlink(cluster.Quorumctl(t), etcdutl))

	for _, name := range []string{bucket.URL("hourly snapshots/14+ü.db"), filepath.Join(dir, "14.db")} {
		h.run(0, "snapshot", "save", name, "--recipient", recipient, "--recipient", spareRecipient)
		var status struct{ TotalKey int }
		if decode(t, h.run(0, "snapshot", "status", name, "--identity", spareIdentity, "-w", "json"), &status); status.TotalKey != 20 {
			t.Errorf("%s has %d keys, want 20", name, status.TotalKey)
		}
		h.run(0, "snapshot", "since", name, "--identity", identity)
		if restored, r := h.restore(name, "--identity", identity); restored.Keys != 20 {
			t.Errorf("restore %s: exit code %d\n%s%s", name, r.Code, r.Stdout, r.Stderr)
		}
		perMember := []string{etcdutl, "snapshot", "restore", name, "--identity", identity, "--data-dir", filepath.Join(t.TempDir(), "member")}
		if r := cluster.Run(t, "env", h.with(perMember...).env, bucketTimeout); r.Code != 0 {
			t.Errorf("%s: exit code %d\n%s", perMember, r.Code, r.Stderr)
		}
	}
	for _, dir := range []string{bucket.Dir, dir, temp} {
		if found := filesWith(t, dir, secret); len(found) > 0 {
			t.Errorf("these files have the secret in clear text: %v", found)
		}
	}
}

func TestAgeDecryptsASnapshotForEtcd(t *testing.T) {
	t.Parallel()
	needAge(t)
	s := newSite(t)
	put(t, s.cluster, "key", "value")
	s.host(t, s.bucket.Env()).run(0, "snapshot", "save", s.bucket.URL("backup.db"))
	decrypted := filepath.Join(t.TempDir(), "backup.db")
	for _, command := range [][]string{
		{"age", "--decrypt", "--identity", s.identity, "--output", decrypted, filepath.Join(s.bucket.Dir, "backup.db")},
		{cluster.Etcdutl(t), "snapshot", "restore", decrypted, "--data-dir", filepath.Join(t.TempDir(), "etcd")},
	} {
		if r := cluster.Run(t, command[0], command[1:], patience); r.Code != 0 {
			t.Fatalf("%s: exit code %d\n%s", command, r.Code, r.Stderr)
		}
	}
}

// TestInterruptedSaveKeepsTheObject loses the bucket at each request of a single upload and of a multipart upload.
func TestInterruptedSaveKeepsTheObject(t *testing.T) {
	t.Parallel()
	s := site{bucket: s3test.Start(t), cluster: single(t, cluster.Etcd(t))} // QuorumKV sends only two snapshots at a time
	s.recipient, s.identity = newKey(t)
	old := []byte("the previous snapshot")
	for _, mebibytes := range []int{0, 17} {
		fill(t, s.cluster, 0, mebibytes)
		counter := s.bucket.Proxy(t, func(int, *http.Request) s3test.Fault { return s3test.Pass })
		s.host(t, counter.Env()).run(0, "snapshot", "save", s.bucket.URL("whole.db"))
		eachRequest(t, fmt.Sprint(mebibytes, " MiB"), counter.Requests(), func(t *testing.T, n int) {
			name := fmt.Sprintf("%d-%d.db", mebibytes, n)
			must(t, os.WriteFile(filepath.Join(s.bucket.Dir, name), old, 0o600))
			proxy, _ := cutAt(t, s.bucket, n, s3test.CutRequest)
			expectText(t, s.host(t, proxy.Env()).run(5, "snapshot", "save", s.bucket.URL(name)).Stderr, "S3 endpoint is unreachable")
			if got, err := os.ReadFile(filepath.Join(s.bucket.Dir, name)); err != nil || !bytes.Equal(got, old) {
				t.Errorf("the object was replaced by %d bytes, %v", len(got), err)
			}
		})
	}
}

// TestMinuteOfThrottling throttles a save, a continuous backup, and the restores of a snapshot and of a chain, each in mid-transfer.
func TestMinuteOfThrottling(t *testing.T) {
	if testing.Short() {
		t.Skip("takes more than a minute")
	}
	t.Parallel()
	s := newSite(t)
	fill(t, s.cluster, 0, 40)
	direct := s.host(t, s.bucket.Env())
	direct.run(0, "snapshot", "save", s.bucket.URL("old.db"))
	s.keepWriting(t)
	s.backUp(t, direct, "chain", 2)
	restore := func(name string) []string {
		return []string{"snapshot", "restore", s.bucket.URL(name), "--data-dir", filepath.Join(t.TempDir(), "restored")}
	}
	var commands sync.WaitGroup
	for _, c := range []struct {
		args    []string
		trigger string       // in the URL of the last request before the throttling
		fault   s3test.Fault // of that request
		once    string       // in the URL of a request that is repeated only if the transfer starts over
	}{
		{[]string{"snapshot", "save", s.bucket.URL("new.db")}, "partNumber=1", s3test.Pass, "?uploads"},
		{[]string{"backup", "run", "--to", s.bucket.URL("new")}, "partNumber=1", s3test.Pass, "?uploads"},
		{restore("old.db"), "/old.db", s3test.CutResponse, "/old.db"},
		{restore("chain"), "/base.db", s3test.CutResponse, "/base.db"},
	} {
		var since time.Time
		var starts, throttled atomic.Int32
		proxy := s.bucket.Proxy(t, func(_ int, r *http.Request) s3test.Fault {
			if time.Since(since) < time.Minute {
				throttled.Add(1)
				return s3test.Throttle
			}
			if strings.Contains(r.RequestURI, c.once) && r.Header.Get("Range") == "" && !since.IsZero() {
				starts.Add(1)
			}
			if since.IsZero() && strings.Contains(r.RequestURI, c.trigger) {
				since = time.Now()
				return c.fault
			}
			return s3test.Pass
		})
		h := s.host(t, proxy.Env()).with("AWS_MAX_ATTEMPTS=")
		commands.Go(func() {
			var r cluster.Result
			if c.args[0] == "backup" {
				run := h.start(c.args...)
				run.AwaitLine("is up to date", time.Minute+bucketTimeout)
				r.Stderr = strings.Join(run.Lines(), "\n")
			} else {
				r = cluster.Run(t, "env", h.command(c.args), time.Minute+bucketTimeout)
			}
			if r.Code != 0 || starts.Load() != 0 || !strings.Contains(r.Stderr, "SlowDown; retrying for up to 5 minutes") {
				t.Errorf("%s: exit code %d, started over %d times\n%s", c.args, r.Code, starts.Load(), r.Stderr)
			}
			t.Logf("%s: %d requests were throttled\n%s", c.args[:3], throttled.Load(), r.Stderr)
		})
	}
	commands.Wait()
	direct.run(0, "snapshot", "status", s.bucket.URL("new.db"))
}

// TestServerSideEncryption has a proxy in the role of a bucket policy that requires the header on every request that creates an object.
func TestServerSideEncryption(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	requiring := func(want string) host {
		return s.host(t, s.bucket.Proxy(t, func(_ int, r *http.Request) s3test.Fault {
			creates := r.Method == http.MethodPut && !r.URL.Query().Has("uploadId") || r.Method == http.MethodPost && r.URL.Query().Has("uploads")
			if got := r.Header.Get("X-Amz-Server-Side-Encryption") + r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"); creates != (got == want) {
				return s3test.Deny
			}
			return s3test.Pass
		}).Env())
	}
	save := []string{"snapshot", "save", s.bucket.URL("backup.db")}
	for _, mebibytes := range []int{0, 17} {
		fill(t, s.cluster, 0, mebibytes)
		requiring("AES256").run(5, save...)
		requiring("AES256").run(0, append(save, "--s3-sse", "AES256")...)
		requiring("aws:kmsalias/backup").with("QUORUMCTL_S3_SSE_KMS_KEY_ID=alias/backup").run(0, save...)
	}
	requiring("aws:kms").with("QUORUMCTL_S3_SSE=aws:kms").start("backup", "run", "--to", s.bucket.URL("chain")).AwaitLine("is up to date", bucketTimeout)
	expectText(t, s.host(t, s.bucket.Env()).run(128, append(save, "--s3-sse", "kms")...).Stderr, "allowed: aws:kms")
}

// TestChangedSnapshotIsRejected covers clear text too, which only the snapshot's own checksum protects.
func TestChangedSnapshotIsRejected(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	fill(t, s.cluster, 0, 1)
	url, object := s.bucket.URL("backup.db"), filepath.Join(s.bucket.Dir, "backup.db")
	for _, h := range []host{s.host(t, s.bucket.Env()), newHost(t, s.bucket.Env()).near(s.cluster)} {
		h.run(0, "snapshot", "save", url)
		intact, err := os.ReadFile(object)
		must(t, err)
		changed := bytes.Clone(intact)
		changed[len(changed)/2] ^= 1
		for _, content := range [][]byte{changed, intact[:len(intact)/2], intact[:len(intact)-1], nil} {
			must(t, os.WriteFile(object, content, 0o600))
			h.run(1, "snapshot", "status", url)
			if _, r := h.restore(url); r.Code != 1 || !strings.Contains(r.Stderr, url) {
				t.Errorf("restore of %d bytes: exit code %d\n%s%s", len(content), r.Code, r.Stdout, r.Stderr)
			}
		}
	}
}

// TestClearTextByMistake: an environment variable that was meant to encrypt is an error, and a secret key that is not needed is a warning.
func TestClearTextByMistake(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h, snapshot, chain := newHost(t, s.bucket.Env()).near(s.cluster), s.bucket.URL("backup.db"), s.bucket.URL("backup")
	for _, variable := range []string{"QUORUMCTL_RECIPIENT=", "QUORUMCTL_RECIPIENTS_FILE=", "QUORUMCTL_RECIPIENTS=" + s.recipient, "ETCDCTL_RECIPIENT="} {
		expectText(t, h.with(variable).run(128, "snapshot", "save", snapshot).Stderr, "would not be encrypted")
		expectText(t, h.with(variable).run(128, "backup", "run", "--to", chain).Stderr, "would not be encrypted")
	}
	expectText(t, h.run(0, "snapshot", "save", snapshot, "--recipient", s.recipient).Stdout, "The snapshot is encrypted")

	file, snapshot := filepath.Join(t.TempDir(), "backup.db"), s.bucket.URL("clear.db")
	h.run(0, "snapshot", "save", file)
	h.run(0, "snapshot", "save", snapshot)
	run := h.start("backup", "run", "--to", chain)
	run.AwaitLine("is up to date", bucketTimeout)
	stop(t, run, unix.SIGTERM)
	for _, args := range [][]string{
		{"snapshot", "status", file}, {"snapshot", "status", snapshot}, {"backup", "status", chain},
		{"snapshot", "restore", chain, "--data-dir", t.TempDir()},
	} {
		expectText(t, h.run(0, append(args, "--identity", s.identity)...).Stderr, "Warning: .* is not encrypted")
	}
}

// TestSignalsRemoveTheClearTextCopy interrupts a restore that waits for a download.
func TestSignalsRemoveTheClearTextCopy(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	url := s.bucket.URL("backup.db")
	s.host(t, s.bucket.Env()).run(0, "snapshot", "save", url)
	for _, signal := range []unix.Signal{unix.SIGINT, unix.SIGTERM, unix.SIGHUP} {
		downloading, dir := make(chan struct{}, 1), t.TempDir()
		proxy := s.bucket.Proxy(t, func(_ int, r *http.Request) s3test.Fault {
			if !strings.HasSuffix(r.URL.Path, "backup.db") {
				return s3test.Pass
			}
			select {
			case downloading <- struct{}{}:
			default:
			}
			return s3test.Delay(time.Hour)
		})
		// The test itself may have been started with SIGHUP ignored.
		h := s.host(t, append([]string{"--default-signal=HUP"}, proxy.Env()...))
		restore := h.start("snapshot", "restore", url, "--data-dir", filepath.Join(dir, "restored"))
		select {
		case <-downloading:
		case <-time.After(bucketTimeout):
			t.Fatalf("no download: %v", restore.Lines())
		}
		before, _ := os.ReadDir(dir)
		restore.End(signal)
		if after, err := os.ReadDir(dir); len(before) != 1 || len(after) != 0 || err != nil {
			t.Errorf("the directory has %v before %v, and %v after it; %v", before, signal, after, err)
		}
	}
}
