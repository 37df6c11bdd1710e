package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
)

// site is a bucket, a key and a single member. Every write adds a key, so the store has one key fewer than its revision.
type site struct {
	bucket              *s3test.Server
	cluster             *cluster.Cluster
	recipient, identity string
}

func newSite(t *testing.T) site {
	t.Helper()
	s := site{bucket: s3test.Start(t), cluster: single(t, cluster.QuorumKV(t))}
	s.recipient, s.identity = newKey(t)
	return s
}

func (s site) host(t *testing.T, env []string) host {
	return newHost(t, env).near(s.cluster).with("QUORUMCTL_RECIPIENT="+s.recipient, "QUORUMCTL_IDENTITY="+s.identity, "QUORUMCTL_INTERVAL=1s")
}

// keepWriting adds keys until the end of the test, or until stopWriting is called, which waits for the last put.
func (s site) keepWriting(t *testing.T) (stopWriting func()) {
	client := s.cluster.Client()
	writing, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	writer.Go(func() {
		for i := 0; writing.Err() == nil; i++ {
			if _, err := client.Put(t.Context(), fmt.Sprint("key", i), "value"); err != nil && t.Context().Err() == nil {
				t.Error(err)
			}
			time.Sleep(50 * time.Millisecond) // sets the rate
		}
	})
	return func() {
		cancel()
		writer.Wait()
	}
}

// cutAt returns a proxy that applies a fault to request n and drops all later ones. The channel is closed by the first later one.
func cutAt(t *testing.T, bucket *s3test.Server, n int, fault s3test.Fault) (*s3test.Proxy, <-chan struct{}) {
	retried := make(chan struct{})
	return bucket.Proxy(t, func(i int, _ *http.Request) s3test.Fault {
		switch {
		case i < n:
			return s3test.Pass
		case i == n:
			return fault
		case i == n+1:
			close(retried)
		}
		return s3test.DropRequest
	}), retried
}

// eachRequest runs a subtest for each of the first requests. The subtests mostly wait, so they run at the same time.
func eachRequest(t *testing.T, name string, requests int, test func(t *testing.T, n int)) {
	var tests sync.WaitGroup
	for n := 1; n <= requests; n++ {
		tests.Go(func() { t.Run(fmt.Sprintf("%s at request %d", name, n), func(t *testing.T) { test(t, n) }) })
	}
	tests.Wait()
}

// backUp writes a chain with the given number of segments or more, and returns the directory of its objects.
func (s site) backUp(t *testing.T, h host, prefix string, segments int) string {
	t.Helper()
	run := h.start("backup", "run", "--to", s.bucket.URL(prefix))
	for start := time.Now(); time.Since(start) < bucketTimeout; time.Sleep(100 * time.Millisecond) {
		// Segments are uploaded while the snapshot is still being saved, and a stop deletes a chain that has no manifest yet.
		manifests, _ := filepath.Glob(filepath.Join(s.bucket.Dir, prefix, "*", "complete"))
		if found, _ := filepath.Glob(filepath.Join(s.bucket.Dir, prefix, "*", "*.revs.age")); len(found) >= segments && len(manifests) > 0 {
			stop(t, run, unix.SIGTERM)
			return filepath.Dir(found[0])
		}
	}
	t.Fatalf("the backup has fewer than %d segments:\n%s", segments, strings.Join(run.Lines(), "\n"))
	return ""
}

// TestEveryUploadIsCut kills a backup at each of its requests in turn, which the server has either half received or executed. The
// status, with and without the key, must then say what a restore does.
func TestEveryUploadIsCut(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.keepWriting(t)
	counter := s.bucket.Proxy(t, func(int, *http.Request) s3test.Fault { return s3test.Pass })
	s.backUp(t, s.host(t, counter.Env()), "whole", 3)

	var mu sync.Mutex
	outcomes := map[bool]int{}
	for _, fault := range []s3test.Fault{s3test.CutRequest, s3test.DropResponse} {
		eachRequest(t, fault.String(), counter.Requests(), func(t *testing.T, n int) {
			url := s.bucket.URL(fmt.Sprint(fault, n))
			proxy, retried := cutAt(t, s.bucket, n, fault)
			run := s.host(t, proxy.Env()).start("backup", "run", "--to", url)
			select {
			case <-retried:
			case <-time.After(bucketTimeout):
				t.Fatalf("the backup made only %d requests:\n%s", proxy.Requests(), strings.Join(run.Lines(), "\n"))
			}
			run.End(unix.SIGKILL)
			restorable := expectAgreement(t, s.host(t, s.bucket.Env()), url)
			mu.Lock()
			defer mu.Unlock()
			outcomes[restorable]++
		})
	}
	if len(outcomes) != 2 {
		t.Errorf("want cuts before and after the first complete chain, got %v", outcomes)
	}
}

func expectAgreement(t *testing.T, h host, url string) (restorable bool) {
	t.Helper()
	restored, r := h.restore(url)
	if r.Code == 0 && restored.Keys != restored.Chain.LastRevision-1 {
		t.Errorf("the restore has %d keys at revision %d", restored.Keys, restored.Chain.LastRevision)
	}
	for _, h := range []host{h, h.with("QUORUMCTL_IDENTITY=")} {
		status, code := h.status(url)
		var last int64
		for _, c := range status.Chains {
			if last = max(last, c.Last); c.Damage != "" {
				t.Errorf("an interrupted upload has damaged %s: %s", c.Name, c.Damage)
			}
		}
		if code > 1 || (len(status.Clusters) > 0) != (r.Code == 0) || last != restored.Chain.LastRevision {
			t.Errorf("the status is %+v with exit code %d, but the restore has exit code %d:\n%s%s", status, code, r.Code, r.Stdout, r.Stderr)
		}
	}
	return r.Code == 0
}

// TestEveryDownloadIsCut loses the bucket at each request of a status and of a restore. Neither may take that for the end of the backup,
// or for damage.
func TestEveryDownloadIsCut(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	stopWriting := s.keepWriting(t)
	direct, url := s.host(t, s.bucket.Env()), s.bucket.URL("backup")
	s.backUp(t, direct, "backup", 2)
	stopWriting()
	direct.catchUp(url) // a restore warns about writes that the backup saw but did not receive before it was stopped
	for _, c := range []struct {
		name string
		run  func(host) cluster.Result
		code int
	}{
		{"status", func(h host) cluster.Result { return h.try("backup", "status", url) }, 2},
		{"restore", func(h host) cluster.Result { _, r := h.restore(url); return r }, 1},
	} {
		counter := s.bucket.Proxy(t, func(int, *http.Request) s3test.Fault { return s3test.Pass })
		if r := c.run(s.host(t, counter.Env())); r.Stderr != "" {
			t.Fatalf("%s without a fault: exit code %d\n%s%s", c.name, r.Code, r.Stdout, r.Stderr)
		}
		eachRequest(t, c.name, counter.Requests(), func(t *testing.T, n int) {
			proxy, _ := cutAt(t, s.bucket, n, s3test.CutResponse)
			if r := c.run(s.host(t, proxy.Env())); r.Code != c.code || r.Stdout != "" || !strings.Contains(r.Stderr, "S3 endpoint is unreachable") {
				t.Errorf("exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
			}
		})
	}
}

// repeatUpload returns a proxy that stores the first upload of a segment, but drops its responses. The backup then uploads that segment
// again under another name, and abandons the first object.
func repeatUpload(t *testing.T, bucket *s3test.Server, segment int) *s3test.Proxy {
	var first string
	return bucket.Proxy(t, func(_ int, r *http.Request) s3test.Fault {
		name := path.Base(r.URL.Path)
		if first == "" && strings.HasPrefix(name, fmt.Sprintf("%08d-", segment)) {
			first = name
		}
		if name == first {
			return s3test.DropResponse
		}
		return s3test.Pass
	})
}

// chainObjects lists the directory of a stopped backup's chain. The used objects are the snapshot, the manifest, and the segments that
// lead to the manifest's last segment. Any stop can abandon a segment, because it cancels an upload that the bucket may have completed.
func chainObjects(t *testing.T, dir string) (used, abandoned []string) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(dir, "complete"))
	must(t, err)
	var manifest archive.Manifest
	must(t, json.NewDecoder(bytes.NewReader(content)).Decode(&manifest))
	objects, err := filepath.Glob(filepath.Join(dir, "*"))
	must(t, err)
	segmentName := regexp.MustCompile(`^\d+-\d+-(\w{8})\w+-(\w{8})\.revs`) // the link to this segment, and to the previous one
	wanted := segmentName.FindStringSubmatch(manifest.LastSegment)[1]
	for _, object := range slices.Backward(objects) {
		switch links := segmentName.FindStringSubmatch(filepath.Base(object)); {
		case links == nil:
			used = append(used, object)
		case links[1] == wanted:
			used, wanted = append(used, object), links[2]
		default:
			abandoned = append(abandoned, object)
		}
	}
	return used, abandoned
}

// eachDamage calls check while an object is missing, changed and truncated, and repairs the object afterwards.
func eachDamage(t *testing.T, object string, check func(damage string)) {
	t.Helper()
	intact, err := os.ReadFile(object)
	must(t, err)
	changed := slices.Clone(intact)
	changed[len(changed)/2] ^= 1
	for damage, apply := range map[string]func() error{
		"missing":   func() error { return os.Remove(object) },
		"changed":   func() error { return os.WriteFile(object, changed, 0o600) },
		"truncated": func() error { return os.WriteFile(object, intact[:len(intact)/2], 0o600) },
	} {
		must(t, apply())
		check(damage)
		must(t, os.WriteFile(object, intact, 0o600))
	}
}

// TestMissingAndChangedObjects damages each object of a chain in turn. Only damage to an abandoned segment is harmless.
func TestMissingAndChangedObjects(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.keepWriting(t)
	h, url := s.host(t, s.bucket.Env()), s.bucket.URL("backup")
	objects, abandoned := chainObjects(t, s.backUp(t, s.host(t, repeatUpload(t, s.bucket, 2).Env()), "backup", 3))
	if len(objects) < 4 || len(abandoned) == 0 {
		t.Fatalf("want a snapshot, a manifest, two segments and an abandoned segment, got %q and the abandoned %q", objects, abandoned)
	}
	advice := regexp.MustCompile(`quorumctl snapshot restore (\S+) --revision (\d+)`)
	reported, advised := regexp.MustCompile(`DAMAGED|UNFINISHED`), 0
	for _, object := range objects {
		eachDamage(t, object, func(damage string) {
			for _, h := range []host{h, h.with("QUORUMCTL_IDENTITY=")} {
				if r := h.try("backup", "status", url); r.Code != 1 || !reported.MatchString(r.Stdout) || strings.Contains(r.Stdout, "INCOMPLETE") {
					t.Errorf("%s is %s, and the status has exit code %d:\n%s%s", object, damage, r.Code, r.Stdout, r.Stderr)
				}
			}
			_, r := h.restore(url)
			if r.Code != 1 {
				t.Errorf("%s is %s, and the restore has exit code %d:\n%s%s", object, damage, r.Code, r.Stdout, r.Stderr)
			}
			if match := advice.FindStringSubmatch(r.Stderr); match != nil {
				advised++
				if got, r := h.restore(match[1], "--revision", match[2]); fmt.Sprint(got.Keys+1) != match[2] {
					t.Errorf("%s: exit code %d\n%s%s", match[0], r.Code, r.Stdout, r.Stderr)
				}
			}
		})
	}
	for _, object := range abandoned {
		eachDamage(t, object, func(damage string) {
			if !expectAgreement(t, h, url) {
				t.Errorf("the abandoned %s is %s, and the chain cannot be restored", object, damage)
			}
		})
	}
	if want := 3 * (len(objects) - 2); advised != want {
		t.Errorf("%d errors name the last intact revision, want %d: one for each damaged segment", advised, want)
	}
	if !expectAgreement(t, h, url) {
		t.Error("the repaired chain cannot be restored")
	}
}

// TestBucketErrors checks that each command reports a common mistake with one error and its remedy.
func TestBucketErrors(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.keepWriting(t)
	good := s.host(t, s.bucket.Env())
	name := filepath.Base(s.backUp(t, good, "backup", 2))
	chain, snapshot := s.bucket.URL("backup"), s.bucket.URL("backup.db")
	good.run(0, "snapshot", "save", snapshot)

	target := filepath.Join(t.TempDir(), "restored")
	readers := [][]string{
		{"snapshot", "status", snapshot}, {"snapshot", "since", snapshot}, {"snapshot", "restore", snapshot, "--data-dir", target},
		{"snapshot", "restore", chain, "--data-dir", target},
	}
	status, save, run := []string{"backup", "status", chain}, []string{"snapshot", "save", snapshot}, []string{"backup", "run", "--to", chain}
	all := append([][]string{status, save, run}, readers...)
	_, otherKey := newKey(t)
	always := func(f s3test.Fault) host {
		return s.host(t, s.bucket.Proxy(t, func(int, *http.Request) s3test.Fault { return f }).Env())
	}
	var commands sync.WaitGroup
	defer commands.Wait()
	for _, c := range []struct {
		host        host
		commands    [][]string
		error, hint string
	}{
		{good.with("QUORUMCTL_IDENTITY=" + otherKey), append([][]string{status}, readers...), "secret key does not match", "age-keygen -y"},
		{good.with("QUORUMCTL_IDENTITY="), readers, "needs a secret key", "--identity"},
		{good.with("AWS_SECRET_ACCESS_KEY=wrong"), all, "rejected the signature", "secret access key"},
		{good.with("AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY="), all, "has no access key", "--s3-instance-role"},
		{always(s3test.Deny), all, "denied", "allow s3:"},
		{always(s3test.DropRequest), append([][]string{status, save}, readers...), "unreachable", "AWS_ENDPOINT_URL"},
		{good, [][]string{{"backup", "run", "--to", "s3://other/a"}, {"snapshot", "save", "s3://other/a"}}, "does not exist", "create the bucket"},
		{good, [][]string{{"snapshot", "restore", chain + "/" + name, "--revision", "999999", "--data-dir", t.TempDir()}},
			"does not have revision 999999", "backup status"},
		{good, [][]string{{"snapshot", "status", chain}}, "there is no snapshot", "snapshot save.*\nHint: .*backup status"},
	} {
		want := regexp.MustCompile("^Error: .*" + c.error + ".*\nHint: .*" + c.hint + ".*\n$")
		for _, args := range c.commands {
			commands.Go(func() {
				if r := c.host.try(args...); r.Code <= 0 || r.Stdout != "" || !want.MatchString(r.Stderr) {
					t.Errorf("%s: exit code %d, want an error that matches %q\n%s%s", args, r.Code, want, r.Stdout, r.Stderr)
				}
			})
		}
	}
}
