package backup

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
)

var record = flag.String("record", "", "the commit of a release whose backups TestRecordBackups records")

// TestRecordBackups writes the fixture of a release, with the server and the quorumctl of that release.
func TestRecordBackups(t *testing.T) {
	if *record == "" {
		t.Skip("-record COMMIT writes the fixture of a release")
	}
	old, err := cluster.Released(*record)
	must(t, err)
	f := &fixture{dir: t.TempDir(), bucket: s3test.Start(t)}
	recipient, identity := newKey(t)
	must(t, os.Rename(identity, f.path(identityFile)))
	f.Recipient = recipient
	writeTLSKey(t, f.path(tlsKeyFile))

	c := cluster.Start(t, fixtureConfig(old.Server))
	h := newHost(t, f.bucket.Env()).near(c).with("QUORUMCTL_USER=root:pw")
	oldCtl := func(args ...string) []string { return slices.Concat(h.env, []string{old.Quorumctl}, args) }
	save := func(args ...string) {
		if r := cluster.Run(t, "env", oldCtl(append([]string{"snapshot", "save"}, args...)...), patience); r.Code != 0 {
			t.Fatalf("snapshot save: %+v", r)
		}
	}
	awaitBackups := func() {
		now := time.Now()
		for _, layout := range layouts {
			h.awaitCompleteAt(f.location(layout), now)
		}
	}

	addRoot(t, c)
	asRoot(t, c, 0, "auth enable")
	revoked := writeBeforeBackup(t, c)
	var runs []*cluster.Command
	for _, layout := range layouts {
		run := cluster.Background(t, "env", oldCtl(append([]string{"backup", "run", "--to", f.location(layout)}, f.runFlags(t, layout)...)...))
		run.AwaitLine("is up to date", patience)
		runs = append(runs, run)
	}

	writeFirstHalf(t, c)
	awaitBackups()
	f.Middle, f.MiddleRevision, f.MiddleTime = describe(t, c), c.Revision(0), time.Now()
	save(f.path(plainSnapshot))
	save(f.path(encryptedSnapshot), "--recipient", recipient)
	awaitBackups() // so that the time is clearly before the next write

	f.EndedLeases = writeSecondHalf(t, c, revoked, awaitBackups)
	awaitBackups()
	f.End = describe(t, c)
	for _, run := range runs {
		stop(t, run, unix.SIGTERM)
	}
	c.Nodes[0].Stop()

	must(t, os.Rename(c.Nodes[0].Dir, f.path(memberDir)))
	must(t, os.CopyFS(f.path(inBucket), os.DirFS(filepath.Join(f.bucket.Dir, inBucket))))
	text, err := json.MarshalIndent(f, "", " ")
	must(t, err)
	must(t, os.WriteFile(f.path(contentsFile), text, 0o600))
	version := regexp.MustCompile(`\d+\.\d+\.\d+`).FindString(cluster.Run(t, old.Server.Path, []string{"--version"}, patience).Stdout)
	// The excluded files only reserve space, or name a path of this machine.
	tar(t, "--create", "--gzip", "--file", filepath.Join(fixturesDir, version+"-"+*record+fixtureSuffix), "--directory", f.dir,
		"--owner=0", "--group=0", "--mtime=@0", "--exclude=ballast", "--exclude=wal/*.tmp", "--exclude=wal/owner", ".")
}

// writeBeforeBackup writes what the chains get from their snapshots. It returns a lease that is to be revoked later.
func writeBeforeBackup(t *testing.T, c *cluster.Cluster) clientv3.LeaseID {
	addTenant(t, c, "early")
	put(t, c, "overwritten", "1")
	put(t, c, "deleted", "1")
	put(t, c, "compressed", strings.Repeat("compressible ", 100))
	return addTenant(t, c, "leaving")
}

func writeFirstHalf(t *testing.T, c *cluster.Cluster) {
	addTenant(t, c, "middle")
	put(t, c, "overwritten", "2")
	put(t, c, "binary\x00\xff", "\x00\xff")
	_, err := c.Client().Txn(t.Context()).Then(clientv3.OpPut("txn/a", "1"), clientv3.OpPut("txn/b", ""), clientv3.OpDelete("deleted")).Commit()
	must(t, err)
}

// writeSecondHalf changes users, and ends leases: one from the snapshots, some that the backups have seen alive, and some that they may not
// have. It returns these leases.
func writeSecondHalf(t *testing.T, c *cluster.Cluster, revoked clientv3.LeaseID, awaitBackups func()) []clientv3.LeaseID {
	ended := []clientv3.LeaseID{revoked}
	grant := func(key string) clientv3.LeaseID {
		lease, err := c.Client().Grant(t.Context(), 3600)
		must(t, err)
		put(t, c, key, "v", clientv3.WithLease(lease.ID))
		ended = append(ended, lease.ID)
		return lease.ID
	}
	revoke := func(id clientv3.LeaseID) {
		_, err := c.Client().Revoke(t.Context(), id)
		must(t, err)
	}
	put(t, c, "overwritten", "3")
	withKey, withoutKey := grant("session"), grant("lock")
	awaitBackups()
	put(t, c, "lock", "free")
	for _, id := range []clientv3.LeaseID{revoked, withKey, withoutKey} {
		revoke(id)
	}
	for i := range 5 {
		revoke(grant(fmt.Sprint("short/", i)))
	}
	addTenant(t, c, "late")
	asRoot(t, c, 0, "user delete leaving-"+secret)
	asRoot(t, c, 0, "role delete leaving-"+secret)
	put(t, c, "last", "v")
	return ended
}

func writeTLSKey(t *testing.T, file string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	must(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600))
}
