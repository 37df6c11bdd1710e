package backup

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
)

// fixturesDir has an archive VERSION-COMMIT.tar.gz for each release. Its README.md describes them.
const fixturesDir, fixtureSuffix = "../testdata/released/backups/releases", ".tar.gz"

// The files and directories in an archive.
const (
	contentsFile, identityFile, tlsKeyFile = "contents.json", "key.txt", "client.key"
	plainSnapshot, encryptedSnapshot       = "snapshot.db", "snapshot.db.age"
	inPlainDir, inEncryptedDir, inBucket   = "plain", "encrypted", "bucket"
	memberDir                              = "member"
)

// layouts are the continuous backups of a fixture.
var layouts = []string{inPlainDir, inEncryptedDir, inBucket}

// A fixture is an unpacked archive. The exported fields are its contentsFile.
type fixture struct {
	Recipient string
	// Middle and End are what [describe] returned for the source when the snapshots were saved, and when the backups stopped.
	Middle, End    []string
	MiddleRevision int64
	MiddleTime     time.Time
	// EndedLeases were revoked between those two points. The first one is in the chains' snapshots.
	EndedLeases []clientv3.LeaseID

	version, dir string
	bucket       *s3test.Server
}

func (f *fixture) path(name string) string { return filepath.Join(f.dir, name) }

func (f *fixture) location(name string) string {
	if name == inBucket {
		return f.bucket.URL(name)
	}
	return f.path(name)
}

// chain returns the location of the recorded chain, which is the oldest.
func (f *fixture) chain(t *testing.T, layout string) string {
	entries, err := os.ReadDir(f.path(layout))
	must(t, err)
	return f.location(layout) + "/" + entries[0].Name()
}

// runFlags returns the flags of `backup run` for a layout. The encrypted backup has a client certificate, from whose key the releases since
// 0.2.0 derive the history key. The certificate is new each time, because a recorded one would expire.
func (f *fixture) runFlags(t *testing.T, layout string) []string {
	flags := []string{"--interval=1s"}
	if layout != inEncryptedDir {
		return flags
	}
	text, err := os.ReadFile(f.path(tlsKeyFile))
	must(t, err)
	block, _ := pem.Decode(text)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	must(t, err)
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.(crypto.Signer).Public(), key)
	must(t, err)
	cert := filepath.Join(t.TempDir(), "client.crt")
	must(t, os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	return append(flags, "--recipient", f.Recipient, "--cert", cert, "--key", f.path(tlsKeyFile))
}

func fixtureConfig(server cluster.Program) cluster.Config {
	config := withRoot(server)
	config.Nodes, config.Movable = 1, true
	config.Flags = append(config.Flags, "--disk-ballast-bytes=-1", "--heartbeat-interval=20", "--election-timeout=200") // for a quick start
	return config
}

func tar(t *testing.T, args ...string) {
	t.Helper()
	if r := cluster.Run(t, "tar", args, patience); r.Code != 0 {
		t.Fatalf("tar %v: %+v", args, r)
	}
}

// forEachFixture runs a test on a copy of each release's fixture, in parallel.
func forEachFixture(t *testing.T, test func(*testing.T, *fixture)) {
	t.Parallel()
	archives, _ := filepath.Glob(filepath.Join(fixturesDir, "*"+fixtureSuffix)) // the pattern is valid
	if !slices.ContainsFunc(archives, func(name string) bool { return strings.HasSuffix(name, cluster.PreviousRelease+fixtureSuffix) }) {
		t.Errorf("the previous release has no fixture.\nRecord it with: go test -C test ./e2e/backup -run TestRecordBackups -record %s",
			cluster.PreviousRelease)
	}
	for _, archive := range archives {
		version, _, _ := strings.Cut(filepath.Base(archive), "-")
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			f := &fixture{version: version, dir: t.TempDir(), bucket: s3test.Start(t)}
			tar(t, "--extract", "--gzip", "--file", archive, "--directory", f.dir)
			text, err := os.ReadFile(f.path(contentsFile))
			must(t, err)
			must(t, json.Unmarshal(text, f))
			f.fillBucket(t)
			test(t, f)
		})
	}
}

func (f *fixture) fillBucket(t *testing.T) {
	store, objects := f.bucket.Store(t, inBucket), os.DirFS(f.path(inBucket))
	names, _ := fs.Glob(objects, "*/*") // the pattern is valid
	for _, name := range names {
		content, err := fs.ReadFile(objects, name)
		must(t, err)
		must(t, objstore.Put(t.Context(), store, name, content))
	}
}

// mayRevive reports whether a line of [describe] is a lease whose end the release did not record. Such a lease returns without keys.
func (f *fixture) mayRevive(line string) bool {
	var unrecorded []clientv3.LeaseID
	switch f.version {
	case "0.1.0", "0.2.0", "0.3.0":
		unrecorded = f.EndedLeases
	case "0.4.0":
		unrecorded = f.EndedLeases[:1]
	}
	return slices.ContainsFunc(unrecorded, func(id clientv3.LeaseID) bool { return strings.HasPrefix(line, fmt.Sprintf("lease %x ", id)) })
}

// expectRestore restores a backup, starts a member on it, and compares that member with the lines of [describe].
func (f *fixture) expectRestore(t *testing.T, want []string, from string, flags ...string) {
	t.Helper()
	c := cluster.New(t, fixtureConfig(cluster.QuorumKV(t)))
	n := c.Nodes[0]
	args := []string{"snapshot", "restore", from, "--data-dir", n.Dir, "--initial-cluster", n.Name + "=" + n.PeerURL()}
	if strings.HasPrefix(from, f.path(inEncryptedDir)) || from == f.path(encryptedSnapshot) {
		args = append(args, "--identity", f.path(identityFile))
	}
	if r := newHost(t, f.bucket.Env()).run(0, append(args, flags...)...); r.Stderr != "" {
		t.Errorf("the restore warns:\n%s", r.Stderr)
	}
	c.StartAll()
	defer c.KillAll()
	got := slices.DeleteFunc(describe(t, c), func(line string) bool { return f.mayRevive(line) && !slices.Contains(want, line) })
	expectSame(t, fmt.Sprint("from ", from, flags), got, want)

	tenant := "middle-" + secret
	ctl(t, c, 0, "--user", tenant+":pw", "get", tenant)
}

// TestBackupsOfEveryReleaseRestore restores the snapshots, and the continuous backups at their end and at an earlier time.
func TestBackupsOfEveryReleaseRestore(t *testing.T) {
	forEachFixture(t, func(t *testing.T, f *fixture) {
		f.expectRestore(t, f.Middle, f.path(plainSnapshot))
		f.expectRestore(t, f.Middle, f.path(encryptedSnapshot))
		for _, layout := range layouts {
			f.expectRestore(t, f.End, f.location(layout))
			f.expectRestore(t, f.Middle, f.location(layout), timeFlag(f.MiddleTime))
		}
	})
}

// TestBackupsOfEveryReleaseContinue upgrades the source and the backups. Each run must accept the recorded chain, or keep it and begin
// a new one if it cannot prove the history. A chain that is older than a day is soon followed by a new one, which the stop may leave
// unfinished. The test therefore restores the chain that the run has reported.
func TestBackupsOfEveryReleaseContinue(t *testing.T) {
	forEachFixture(t, func(t *testing.T, f *fixture) {
		c := cluster.New(t, fixtureConfig(cluster.QuorumKV(t)))
		c.Nodes[0].Wipe()
		must(t, os.Rename(f.path(memberDir), c.Nodes[0].Dir))
		c.StartAll()
		expectSame(t, "on the source's directory", describe(t, c), f.End)
		addTenant(t, c, "upgraded")
		want := describe(t, c)

		h := newHost(t, f.bucket.Env()).near(c).with("QUORUMCTL_USER=root:pw", "QUORUMCTL_KEEP=forever")
		for _, layout := range layouts {
			to, recorded := f.location(layout), f.chain(t, layout)
			log := h.catchUp(to, f.runFlags(t, layout)...)
			unproven := f.version == "0.1.0" && layout != inPlainDir // its manifests have no fingerprint
			if strings.Contains(log, "A new chain begins") != unproven || strings.Contains(log, "Warning") {
				t.Errorf("%s:\n%s", layout, log)
			}
			current := to + "/" + regexp.MustCompile(`(\S+) is up to date`).FindStringSubmatch(log)[1]
			if status, code := h.status(current, "--identity", f.path(identityFile)); code != 0 {
				t.Errorf("%s: backup status has exit code %d: %+v", layout, code, status)
			}
			f.expectRestore(t, want, current)
			f.expectRestore(t, f.Middle, recorded, fmt.Sprint("--revision=", f.MiddleRevision))
		}
	})
}
