package backup

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
)

// bucketTimeout bounds a command whose requests are retried, on a busy machine.
const bucketTimeout = 2 * time.Minute

// host runs quorumctl with the environment variables of a machine that has access to a bucket.
type host struct {
	t   *testing.T
	env []string
}

func newHost(t *testing.T, env []string) host {
	return host{t, env}.with("TMPDIR="+t.TempDir(), "XDG_STATE_HOME="+t.TempDir())
}

func (h host) with(env ...string) host { return host{h.t, slices.Concat(h.env, env)} }

func (h host) near(c *cluster.Cluster) host {
	return h.with("QUORUMCTL_ENDPOINTS=" + strings.Join(c.Endpoints(), ","))
}

// command returns the arguments of env(1) that run quorumctl.
func (h host) command(args []string) []string {
	return slices.Concat(h.env, []string{cluster.Quorumctl(h.t)}, args)
}

func (h host) try(args ...string) cluster.Result {
	h.t.Helper()
	return cluster.Run(h.t, "env", h.command(args), bucketTimeout)
}

func (h host) run(code int, args ...string) cluster.Result {
	h.t.Helper()
	r := h.try(args...)
	if r.Code != code {
		h.t.Fatalf("quorumctl %s: exit code %d, want %d\n%s%s", strings.Join(args, " "), r.Code, code, r.Stdout, r.Stderr)
	}
	return r
}

func (h host) start(args ...string) *cluster.Command {
	h.t.Helper()
	return cluster.Background(h.t, "env", h.command(args))
}

// backupStatus is the JSON output of `backup status`.
type backupStatus struct {
	Clusters []struct {
		Until time.Time `json:"complete_until"`
	}
	Chains []struct {
		Name, Damage string
		Last         int64 `json:"last_revision"`
	}
}

func (h host) status(url string, flags ...string) (s backupStatus, code int) {
	h.t.Helper()
	r := h.try(append([]string{"backup", "status", url, "-w", "json"}, flags...)...)
	if r.Code < 2 {
		decode(h.t, r, &s)
	}
	return s, r.Code
}

// awaitComplete waits until the backup has everything that was written before the call, and returns the time up to which it is complete.
func (h host) awaitComplete(url string) time.Time {
	h.t.Helper()
	return h.awaitCompleteAt(url, time.Now())
}

func (h host) awaitCompleteAt(url string, start time.Time) time.Time {
	h.t.Helper()
	for ; time.Since(start) < bucketTimeout; time.Sleep(500 * time.Millisecond) {
		if s, _ := h.status(url, "--quick"); len(s.Clusters) == 1 && s.Clusters[0].Until.After(start) {
			return s.Clusters[0].Until
		}
	}
	h.t.Fatalf("the backup in %s does not become complete", url)
	return time.Time{}
}

// restoreResult is the JSON output of `snapshot restore`.
type restoreResult struct {
	Keys  int64
	Chain struct{ LastRevision int64 }
}

// restore fails the test if a failed restore leaves anything behind.
func (h host) restore(url string, flags ...string) (result restoreResult, r cluster.Result) {
	h.t.Helper()
	parent := h.t.TempDir()
	r = h.try(append([]string{"snapshot", "restore", url, "--data-dir", filepath.Join(parent, "restored"), "-w", "json"}, flags...)...)
	if r.Code == 0 {
		decode(h.t, r, &result)
	} else if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
		h.t.Errorf("a failed restore left %v, %v\n%s", left, err, r.Stderr)
	}
	return result, r
}

func decode(t *testing.T, r cluster.Result, into any) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.Stdout), into); err != nil {
		t.Fatalf("%v in the output, with exit code %d:\n%s%s", err, r.Code, r.Stdout, r.Stderr)
	}
}

// newKey returns a public key, and the path of a file with its secret key.
func newKey(t *testing.T) (recipient, identity string) {
	t.Helper()
	//lint:ignore SA1019 existing backups use X25519 keys
	key, err := age.GenerateX25519Identity()
	must(t, err)
	identity = filepath.Join(t.TempDir(), "key.txt")
	must(t, os.WriteFile(identity, []byte(key.String()+"\n"), 0o600))
	return key.Recipient().String(), identity
}

var must = testkit.Must

func needAge(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("age"); err != nil {
		t.Skip("install the Debian package age:", err)
	}
}

// flakyProxy fails or delays every fourth request on average. It never fails three in a row, so retries succeed.
func flakyProxy(t *testing.T, s *s3test.Server) *s3test.Proxy {
	t.Helper()
	random := testkit.Rand(t)
	faults := []s3test.Fault{s3test.DropRequest, s3test.CutRequest, s3test.DropResponse, s3test.CutResponse, s3test.Delay(700 * time.Millisecond)}
	inARow := map[string]int{}
	return s.Proxy(t, func(_ int, r *http.Request) s3test.Fault {
		request := r.Method + " " + r.URL.String()
		if inARow[request]++; inARow[request] > 2 || random.IntN(4) > 0 {
			delete(inARow, request)
			return s3test.Pass
		}
		return faults[random.IntN(len(faults))]
	})
}

// filesWith returns the files below dir whose name or content has one of the texts.
func filesWith(t *testing.T, dir string, texts ...string) (found []string) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(path, text) || bytes.Contains(content, []byte(text)) }) {
			found = append(found, path)
		}
		return err
	}))
	return found
}
