package backup

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
)

// place is a destination, and the local path at which the test sees its content.
type place struct{ name, local string }

// places returns a name in a directory and in the site's bucket.
func (s site) places(t *testing.T, name string) []place {
	path := filepath.Join(t.TempDir(), name)
	return []place{{path, path}, {s.bucket.URL(name), filepath.Join(s.bucket.Dir, name)}}
}

func (p place) content(t *testing.T) []byte {
	t.Helper()
	content, err := os.ReadFile(p.local)
	must(t, err)
	return content
}

// hostile is a name that a shell splits, and whose substitution it would run.
const hostile = "it's $(touch X) here"

// shellWord returns what a shell makes of the last match of a pattern's group.
func shellWord(t *testing.T, text, pattern string) string {
	t.Helper()
	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
	if matches == nil {
		t.Fatalf("no match for %q in:\n%s", pattern, text)
	}
	return cluster.Run(t, "sh", []string{"-c", `cd "$0" && printf %s ` + matches[len(matches)-1][1], t.TempDir()}, patience).Stdout
}

func TestSaveKeepsANewerSnapshot(t *testing.T) {
	t.Parallel()
	s, reinstalled := newSite(t), single(t, cluster.QuorumKV(t))
	put(t, s.cluster, "a", "v")
	put(t, s.cluster, "b", "v")
	put(t, reinstalled, "a", "v")
	etcdctl := filepath.Join(t.TempDir(), "etcdctl")
	must(t, os.Symlink(cluster.Quorumctl(t), etcdctl))
	h := newHost(t, s.bucket.Env())
	for name, h := range map[string]host{"clear.db": h, "encrypted.db": h.with("QUORUMCTL_RECIPIENT=" + s.recipient)} {
		for _, p := range s.places(t, name) {
			for _, noSnapshot := range []string{"", "some text"} {
				must(t, os.WriteFile(p.local, []byte(noSnapshot), 0o600))
				h.near(reinstalled).run(0, "snapshot", "save", p.name)
			}
			for _, truncated := range []int64{100, 5000, 9000} {
				must(t, os.Truncate(p.local, truncated))
				h.near(reinstalled).run(0, "snapshot", "save", p.name)
			}
			h.near(s.cluster).run(0, "snapshot", "save", p.name)
			h.near(s.cluster).run(0, "snapshot", "save", p.name)
			good := p.content(t)
			expectText(t, h.near(reinstalled).run(5, "snapshot", "save", p.name).Stderr, "is at revision 2, but .* has revision 3", "--keep-last")
			r := cluster.Run(t, "env", h.with(etcdctl, "--endpoints", reinstalled.Endpoints()[0], "snapshot", "save", p.name).env, patience)
			if r.Code != 5 || !bytes.Equal(p.content(t), good) {
				t.Errorf("%s has changed, or etcdctl exits with %d\n%s", p.name, r.Code, r.Stderr)
			}
		}
	}
}

// TestSaveOverAnUnknownRevision has snapshots that the age tool or an earlier release has encrypted, and credentials that cannot read.
func TestSaveOverAnUnknownRevision(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	//lint:ignore SA1019 existing backups use X25519 keys
	recipient, err := age.ParseX25519Recipient(s.recipient)
	must(t, err)
	var old bytes.Buffer
	w, err := age.Encrypt(&old, recipient)
	must(t, err)
	must(t, w.Close())
	h, places := s.host(t, s.bucket.Env()), s.places(t, "backup.db")
	writeOnly := s.host(t, s.bucket.Proxy(t, denyReads).Env())
	for _, p := range places {
		must(t, os.WriteFile(p.local, old.Bytes(), 0o600))
		expectText(t, h.run(5, "snapshot", "save", p.name).Stderr, "may be newer")
	}
	expectText(t, writeOnly.run(5, "snapshot", "save", s.bucket.URL("backup.db")).Stderr, "may be newer", "s3:GetObject")

	put(t, s.cluster, "k", "v")
	writeOnly.run(0, "snapshot", "save", s.bucket.URL("dated.db"))
	expectText(t, writeOnly.run(5, "snapshot", "save", s.bucket.URL("dated.db")).Stderr, "exists and cannot be read", "its own name")
	for _, p := range places {
		h.run(0, "snapshot", "save", p.name)
		h.run(0, "snapshot", "save", p.name)
		if !bytes.Equal(place{local: p.local + ".previous"}.content(t), old.Bytes()) {
			t.Errorf("%s.previous is not the replaced snapshot", p.name)
		}
	}
}

// A large snapshot is published by another request than a small one.
func TestMultipartUploadReplacesNoUnreadableObject(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	value := make([]byte, 1<<20)
	for i := range 18 {
		put(t, s.cluster, fmt.Sprint("large/", i), string(value))
	}
	writeOnly, url := s.host(t, s.bucket.Proxy(t, denyReads).Env()), s.bucket.URL("backup.db")
	writeOnly.run(0, "snapshot", "save", url)
	expectText(t, writeOnly.run(5, "snapshot", "save", url).Stderr, "exists and cannot be read")
}

func denyReads(_ int, r *http.Request) s3test.Fault {
	if r.Method == http.MethodGet {
		return s3test.Deny
	}
	return s3test.Pass
}

// TestDatedSnapshotsSurviveAReinstall lets the job run on against an empty cluster, and restores by the hints.
func TestDatedSnapshotsSurviveAReinstall(t *testing.T) {
	t.Parallel()
	s, reinstalled := newSite(t), single(t, cluster.QuorumKV(t))
	put(t, s.cluster, "k", "v")
	for name, h := range map[string]host{hostile: newHost(t, s.bucket.Env()), "encrypted": s.host(t, s.bucket.Env())} {
		for _, p := range s.places(t, name) {
			save := func(c *cluster.Cluster, wantFiles int) (last string) {
				var saved struct{ File string }
				for range 3 {
					decode(t, h.near(c).run(0, "snapshot", "save", p.name, "--keep-last", "2", "-w", "json"), &saved)
				}
				if files, err := os.ReadDir(p.local); len(files) != wantFiles {
					t.Errorf("%s has %v, %v; want %d files", p.name, files, err, wantFiles)
				}
				return saved.File
			}
			good := save(s.cluster, 2)
			if got, r := h.restore(p.name + "/"); got.Keys != 1 || !strings.Contains(r.Stderr, good) {
				t.Errorf("%s restores %d keys\n%s", p.name, got.Keys, r.Stderr)
			}
			h.near(s.cluster).run(0, "snapshot", "since", p.name)
			_, r := h.restore(p.name, "--time", "2999-01-01 00:00")
			if offered := shellWord(t, r.Stderr, "last snapshot before .* specify: (.*)"); offered != good {
				t.Errorf("--time offers %q, want %q", offered, good)
			}

			save(reinstalled, 3)
			_, r = h.restore(p.name)
			if got, r := h.restore(shellWord(t, r.Stderr, "earlier state, with 1 key .* specify: (.*)")); got.Keys != 1 {
				t.Errorf("the hint for %s restores %d keys\n%s", p.name, got.Keys, r.Stderr)
			}
		}
	}
}

// TestEncryptedBackupStaysEncrypted runs each job again without its recipient, also against a cluster with another ID.
func TestEncryptedBackupStaysEncrypted(t *testing.T) {
	t.Parallel()
	s, restored := newSite(t), single(t, cluster.QuorumKV(t))
	put(t, s.cluster, "k", secret)
	put(t, restored, "k", secret)
	encrypting, plain := s.host(t, s.bucket.Env()), newHost(t, s.bucket.Env())
	fixed, dated, continuous := []string{"snapshot", "save"}, []string{"snapshot", "save", "--keep-last=2"}, []string{"backup", "run", "--to"}
	for name, jobs := range map[string][][]string{"backup.db": {fixed}, "dated": {dated, continuous}, "continuous": {continuous, dated}} {
		for _, p := range s.places(t, name) {
			job := jobs[0] // the others are of another kind, and share its directory
			args := append(slices.Clone(job), p.name)
			if job[0] == "backup" {
				run := encrypting.start(args...)
				run.AwaitLine("is up to date", bucketTimeout)
				stop(t, run, unix.SIGTERM)
			} else {
				encrypting.run(0, args...)
			}
			for i, c := range []*cluster.Cluster{s.cluster, restored, s.cluster} {
				if i == 2 {
					args = append(slices.Clone(jobs[len(jobs)-1]), p.name)
				}
				code, output := plain.near(c).start(args...).AwaitExit(patience)
				if found := filesWith(t, p.local, secret); code == 0 || len(found) > 0 {
					t.Errorf("%s: exit code %d, and clear text in %v", args, code, found)
				}
				expectText(t, output, "would be clear text", "--recipient", "new destination")
			}
		}
	}
	expectText(t, plain.near(s.cluster).run(5, "snapshot", "save", filepath.Join(t.TempDir(), "new.db.age")).Stderr, "would be clear text")
}
