package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/sample"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// destination is a kind of repository.
type destination struct {
	name              string
	bucket, encrypted bool
}

var destinations = []destination{
	{"directory", false, false}, {"encrypted directory", false, true}, {"bucket", true, false}, {"encrypted bucket", true, true},
}

func (d destination) isPlain() bool { return !d.bucket && !d.encrypted }

// backupTest is a cluster that is backed up to a destination.
type backupTest struct {
	*testing.T
	destination
	cluster    *sample.Cluster
	bucket     *sample.Bucket // nil for a directory
	repo       Repository
	recipients encryption.Recipients
	identities encryption.Identities
	temp       string
	writes     int
	former     [][]source.Revision // histories that the cluster has lost
}

// everywhere runs a test for each destination.
func everywhere(t *testing.T, test func(*backupTest)) { in(t, destinations, test) }

// inBucket runs a test for an encrypted bucket.
func inBucket(t *testing.T, test func(*backupTest)) { in(t, destinations[3:], test) }

// in runs a test with a simulated clock.
func in(t *testing.T, some []destination, test func(*backupTest)) {
	for _, d := range some {
		t.Run(d.name, func(t *testing.T) {
			folder, temp := backups(t), filepath.Dir(backups(t))
			synctest.Test(t, func(t *testing.T) {
				a := &backupTest{T: t, destination: d, cluster: sample.NewCluster(7), repo: Directory(folder), temp: temp}
				if a.must(os.Mkdir(folder, 0o700)); d.bucket {
					a.bucket = new(sample.Bucket)
					a.repo = Repository{Store: a.bucket}
				}
				if d.encrypted {
					a.newKey()
				}
				a.write(1)
				test(a)
			})
		})
	}
}

// newKey replaces the recipient, and keeps the earlier secret keys.
func (a *backupTest) newKey() {
	//lint:ignore SA1019 existing backups use X25519 keys
	key, err := age.GenerateX25519Identity()
	a.must(err)
	file := filepath.Join(a.TempDir(), "key.txt")
	a.must(os.WriteFile(file, []byte(key.String()), 0o600))
	a.must(a.identities.AddFile(file))
	a.recipients = encryption.Recipients{}
	a.must(a.recipients.Add(key.Recipient().String()))
}

func (a *backupTest) must(err error) {
	a.Helper()
	if err != nil {
		a.Fatal(err)
	}
}

// process is a run with its own connection to the destination.
type process struct {
	*runner
	*link
	*Stats
}

func (a *backupTest) start(c Config) process { return a.startFor(a.cluster, c) }

func (a *backupTest) startFor(cluster *sample.Cluster, c Config) process {
	l := &link{Store: a.repo.Store}
	c.To, c.Recipients, c.TempDir = Repository{l, a.repo.Dir}, a.recipients, a.temp
	c.Keep, c.Stats = cmp.Or(c.Keep, time.Hour), cmp.Or(c.Stats, new(Stats))
	if c.HistoryKey == nil {
		c.HistoryKey = []byte("the key of the backup host")
	}
	return process{start(a.T, cluster, c), l, c.Stats}
}

// kill ends a run without letting it store anything more.
func (p process) kill() {
	p.down.Store(true)
	p.stop()
	<-p.ended
}

// link is a connection to a store that can fail.
type link struct {
	objstore.Store
	down  atomic.Bool
	fault atomic.Pointer[func(op, name string) error] // an object is also missing from listings if "read" gives fs.ErrNotExist
}

func (l *link) fail(fault func(op, name string) error) { l.fault.Store(&fault) }

func (l *link) check(op, name string) (err error) {
	if fault := l.fault.Load(); l.down.Load() {
		err = objstore.ErrUnreachable
	} else if fault != nil && *fault != nil {
		err = (*fault)(op, name)
	}
	if err != nil {
		return &objstore.Error{Op: op, URL: name, Err: err}
	}
	return nil
}

// Path leads nowhere while the link is down, as with a disk that is not mounted.
func (l *link) Path(name string) string {
	if l.down.Load() {
		return filepath.Join(l.Store.Path("")+".unmounted", name)
	}
	return l.Store.Path(name)
}

func (l *link) Create(ctx context.Context, name string, size int64) (objstore.Upload, error) {
	if err := l.check("write", name); err != nil {
		return nil, err
	}
	return l.Store.Create(ctx, name, size)
}

func (l *link) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	if err := l.check("read", name); err != nil {
		return nil, 0, err
	}
	return l.Store.Open(ctx, name)
}

func (l *link) List(ctx context.Context, dir string) ([]objstore.Entry, error) {
	if err := l.check("list", dir); err != nil {
		return nil, err
	}
	entries, err := l.Store.List(ctx, dir)
	isHidden := func(e objstore.Entry) bool { return errors.Is(l.check("read", path.Join(dir, e.Name)), fs.ErrNotExist) }
	return slices.DeleteFunc(entries, isHidden), err
}

func (l *link) Delete(ctx context.Context, name string) error {
	if err := l.check("delete", name); err != nil {
		return err
	}
	return l.Store.Delete(ctx, name)
}

// objects returns the names of the stored objects whose last element matches a pattern.
func (a *backupTest) objects(pattern string) (names []string) {
	a.Helper()
	synctest.Wait()
	for _, h := range a.heads(a.repo) {
		entries, err := a.repo.Store.List(a.Context(), h.Name)
		a.must(err)
		for _, e := range entries {
			if ok, _ := path.Match(pattern, e.Name); ok {
				names = append(names, path.Join(h.Name, e.Name))
			}
		}
	}
	return names
}

func (a *backupTest) read(name string) []byte {
	a.Helper()
	object, _, err := a.repo.Store.Open(a.Context(), name)
	a.must(err)
	defer object.Close()
	content, err := io.ReadAll(object)
	a.must(err)
	return content
}

func (a *backupTest) put(name string, content []byte) {
	a.must(objstore.Put(a.Context(), a.repo.Store, name, content))
}

func (a *backupTest) delete(names ...string) {
	for _, name := range names {
		a.must(a.repo.Store.Delete(a.Context(), name))
	}
}

// flip changes a bit in the middle of an object.
func (a *backupTest) flip(name string) {
	if content := a.read(name); len(content) > 0 {
		content[len(content)/2] ^= 1
		a.put(name, content)
	}
}

// swap takes the cluster back to a revision, and writes other values of the same sizes to the same keys.
func (a *backupTest) swap(revision int64, writes int) {
	history := a.cluster.History()
	a.former = append(a.former, history)
	a.cluster.Restore(revision)
	for i := range writes {
		kv := history[(int(revision)-1+i)%len(history)].Events[0].Kv
		a.cluster.Put(string(kv.Key), strconv.Itoa(len(a.former)%10)+string(kv.Value[1:]), kv.Lease)
	}
}

// secret is in every value.
const secret = "planted-secret"

// write puts n revisions, 700 ms apart.
func (a *backupTest) write(n int) {
	for range n {
		a.writes++
		a.cluster.Put("k"+strconv.Itoa(a.writes%5), secret+strconv.Itoa(a.writes), int64(a.writes%3))
		time.Sleep(700 * time.Millisecond)
	}
}

func (a *backupTest) heads(repo Repository) []Head {
	a.Helper()
	heads, err := repo.Heads(a.Context())
	a.must(err)
	return heads
}

// verify examines a repository with and without the key, and restores each archived chain. All three must agree.
func (a *backupTest) verify(repo Repository) []State {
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
		if s.Manifest != nil && s.Unreadable == nil {
			a.restore(repo, s)
		} else if !s.Archived && s.Snapshot != 0 {
			rebuild(a.T, repo.Dir, s)
			a.expectHistory(repo.Dir, s)
		}
	}
	return tried
}

func (a *backupTest) restore(repo Repository, s State) {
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
	a.expectHistory(dir, s)
}

// expectHistory expects a plain chain to be part of a history that the cluster has had.
func (a *backupTest) expectHistory(dir string, s State) {
	a.Helper()
	restored := restore(a.T, dir, s)
	if !slices.ContainsFunc(append(a.former, a.cluster.History()), func(history []source.Revision) bool { return isPart(restored, history) }) {
		a.Errorf("%s has another history than the cluster", s.Name)
	}
}

// extract writes the snapshot and the revisions of a chain below parent, as a plain chain.
func (a *backupTest) extract(r archive.Reader, parent string) archive.Result {
	a.Helper()
	dir := filepath.Join(parent, r.Chain.Name)
	a.must(os.Mkdir(dir, 0o700))
	ctx, cancel := context.WithCancel(a.Context())
	defer cancel()
	stream, err := r.Open(ctx, filepath.Join(dir, chain.BaseName))
	if errors.Is(err, chain.ErrDamaged) {
		return archive.Result{Damage: err}
	}
	a.must(err)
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
func (a *backupTest) expectAll() State {
	a.Helper()
	time.Sleep(settled)
	synctest.Wait()
	newest := newestOf(a.verify(a.repo))
	if len(newest) != 1 {
		a.Fatalf("%d clusters have a complete chain", len(newest))
	}
	s := newest[0]
	if until, ok := s.Current(); !ok || time.Since(until) > 2*markInterval || s.Last != int64(len(a.cluster.History()))+1 {
		a.Fatalf("%s has revision %d of %d and is complete until %v, damage: %v", s.Name, s.Last, len(a.cluster.History())+1, until, s.Damage)
	}
	if former := a.former; len(former) > 0 { // it must have the present history
		if a.former = nil; s.Archived {
			a.restore(a.repo, s)
		} else {
			a.expectHistory(a.repo.Dir, s)
		}
		a.former = former
	}
	users := s.Journal.ChooseAuth(s.Last, chain.Limits{})
	if want := a.cluster.Auth(); users.Auth == nil || fmt.Sprint(*users.Auth) != fmt.Sprint(want) || AuthLacks(s.Chain, s.Journal, *s.Mark, users) != "" {
		a.Errorf("%s has the users %+v, want %+v", s.Name, users, want)
	}
	return s
}
