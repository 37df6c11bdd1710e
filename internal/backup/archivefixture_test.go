package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/sample"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// archiveTest is a cluster that is backed up to an encrypted bucket.
type archiveTest struct {
	*testing.T
	cluster    *sample.Cluster
	bucket     *sample.Bucket
	repo       Repository
	recipients encryption.Recipients
	identities encryption.Identities
	temp       string
	writes     int
}

// inBucket runs a test with a simulated clock.
func inBucket(t *testing.T, test func(*archiveTest)) {
	temp := filepath.Dir(backups(t))
	synctest.Test(t, func(t *testing.T) {
		a := &archiveTest{T: t, cluster: sample.NewCluster(t, 7), bucket: new(sample.Bucket), temp: temp}
		a.repo = Repository{Store: a.bucket}
		key, err := age.GenerateX25519Identity()
		a.must(err)
		file := filepath.Join(t.TempDir(), "key.txt")
		a.must(os.WriteFile(file, []byte(key.String()), 0o600))
		a.must(a.identities.AddFile(file))
		a.must(a.recipients.Add(key.Recipient().String()))
		a.write(1)
		test(a)
	})
}

func (a *archiveTest) must(err error) {
	a.Helper()
	if err != nil {
		a.Fatal(err)
	}
}

func (a *archiveTest) start(c Config) *runner {
	c.To, c.Recipients, c.TempDir = a.repo, a.recipients, a.temp
	if c.Keep == 0 {
		c.Keep = time.Hour
	}
	return start(a.T, a.cluster, c)
}

// secret is in every value.
const secret = "planted-secret"

// write puts n revisions, 700 ms apart.
func (a *archiveTest) write(n int) {
	for range n {
		a.writes++
		a.cluster.Put("k"+strconv.Itoa(a.writes%5), secret+strconv.Itoa(a.writes), int64(a.writes%3))
		time.Sleep(700 * time.Millisecond)
	}
}

func (a *archiveTest) heads(repo Repository) []Head {
	a.Helper()
	heads, err := repo.Heads(a.Context())
	a.must(err)
	return heads
}

// verify examines a repository with and without the key, and restores each archived chain. All three must agree.
func (a *archiveTest) verify(repo Repository) []State {
	a.Helper()
	heads := a.heads(repo)
	tried, err := repo.Examine(a.Context(), heads, ExamineOptions{Identities: a.identities, TempDir: a.temp})
	a.must(err)
	untried, err := repo.Examine(a.Context(), heads, ExamineOptions{TempDir: a.temp})
	a.must(err)
	summary := func(s State) string {
		until, _ := s.Current()
		return fmt.Sprint(s.Name, s.Snapshot, s.Last, s.Damage, until.UnixMilli(), s.LockedOut())
	}
	for i, s := range tried {
		if summary(s) != summary(untried[i]) {
			a.Errorf("with the key: %s\nwithout it: %s", summary(s), summary(untried[i]))
		}
		if s.Manifest != nil {
			a.restore(repo, s)
		}
	}
	return tried
}

func (a *archiveTest) restore(repo Repository, s State) {
	a.Helper()
	dir, err := os.MkdirTemp(a.temp, "restore")
	a.must(err)
	defer os.RemoveAll(dir)
	result := a.extract(archive.Reader{Store: repo.Store, Chain: s.Chain, Manifest: s.Manifest, Identities: a.identities}, dir)
	if result.Last != s.Last || (result.Damage == nil) != (s.Damage == nil) {
		a.Fatalf("%s: extracted %+v, but the status has revision %d and damage %v", s.Name, result, s.Last, s.Damage)
	}
	if s.Last == 0 {
		return
	}
	if revision, err := found(a.T, dir, s, chain.Limits{Revision: s.Last}); err != nil || revision != s.Last {
		a.Errorf("%s: restored revision %d, want %d: %v", s.Name, revision, s.Last, err)
	}
	if history := a.cluster.History(); s.Last <= int64(len(history))+1 && !isPart(restore(a.T, dir, s), history) {
		a.Errorf("%s has another history than the cluster", s.Name)
	}
}

// extract writes the snapshot and the revisions of a chain below parent, as a plain chain.
func (a *archiveTest) extract(r archive.Reader, parent string) archive.Result {
	a.Helper()
	dir := filepath.Join(parent, r.Chain.Name)
	a.must(os.Mkdir(dir, 0o700))
	stream, err := r.Open(a.Context(), filepath.Join(dir, chain.BaseName))
	if errors.Is(err, chain.ErrDamaged) {
		return archive.Result{Damage: err}
	}
	a.must(err)
	defer stream.Close()
	h, content := stream.History(r.Manifest.Base.Revision), []byte(chain.Magic)
	for record, err := h.Next(); !errors.Is(err, io.EOF); record, err = h.Next() {
		a.must(err)
		content, err = record.Append(content)
		a.must(err)
	}
	a.must(os.WriteFile(filepath.Join(dir, chain.RevsName(1)), content, 0o600))
	return archive.Result{Last: h.Last(), Damage: stream.Err()}
}

// expectAll waits, and expects the newest chain to have all revisions and the current users.
func (a *archiveTest) expectAll() State {
	a.Helper()
	time.Sleep(settled)
	synctest.Wait()
	newest := Newest(a.verify(a.repo))
	if len(newest) != 1 {
		a.Fatalf("%d clusters have a complete chain", len(newest))
	}
	s := newest[0]
	if until, ok := s.Current(); !ok || time.Since(until) > 2*markInterval || s.Last != int64(len(a.cluster.History()))+1 {
		a.Fatalf("%s has revision %d of %d and is complete until %v, damage: %v", s.Name, s.Last, len(a.cluster.History())+1, until, s.Damage)
	}
	users := s.Journal.ChooseAuth(s.Last, chain.Limits{})
	if want := a.cluster.Auth(); users.Auth == nil || fmt.Sprint(*users.Auth) != fmt.Sprint(want) || AuthLacks(s.Chain, s.Journal, *s.Mark, users) != "" {
		a.Errorf("%s has the users %+v, want %+v", s.Name, users, want)
	}
	return s
}
