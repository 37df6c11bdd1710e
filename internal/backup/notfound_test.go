package backup

import (
	"errors"
	"io/fs"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// deny makes so many reads of an object report that it does not exist, as a proxy without a route does. The listing still has it.
func (a *backupTest) deny(object string, reads int) {
	a.bucket.Fail(func(op, name string) error {
		if op != "read" || name != object || reads == 0 {
			return nil
		}
		reads--
		return fs.ErrNotExist
	})
}

const everyRead = -1

// twoChains backs up to two chains, with a pause between them.
func (a *backupTest) twoChains(between time.Duration) (old, newest State) {
	old = a.backUp(Config{Keep: Forever})
	time.Sleep(between)
	a.newKey() // so that the chain is not continued
	return old, a.backUp(Config{Keep: Forever})
}

func TestWrongNotFoundDeletesNothing(t *testing.T) {
	for _, reads := range []int{1, everyRead} {
		inBucket(t, func(a *backupTest) {
			const keep = 30 * chainAge
			old, _ := a.twoChains(4 * chainAge)
			a.deny(path.Join(old.Name, chain.CompleteName), reads)
			a.newKey()
			p := a.start(Config{Keep: keep})
			time.Sleep(settled)
			a.bucket.Fail(nil)
			if all := a.verify(a.repo); len(all) != 3 || all[0].Last != old.Last {
				a.Errorf("%d chains are left:\n%s", len(all), p.text())
			}
			if warned := strings.Contains(p.text(), "not deleted"); warned != (reads == everyRead) {
				a.Errorf("after %d wrong responses:\n%s", reads, p.text())
			}
		})
	}
}

// A restore must neither ignore the chain nor take it for corrupt: both would lead to an earlier revision.
func TestWrongNotFoundIsNoDamage(t *testing.T) {
	for _, pattern := range []string{chain.CompleteName, chain.BaseName + "*", "00000001-*"} {
		t.Run(pattern, func(t *testing.T) {
			inBucket(t, func(a *backupTest) {
				want := a.backUp(Config{})
				object := a.objects(pattern)[0]
				a.deny(object, 1)
				if all := a.verify(a.repo); len(all) != 1 || all[0].Last != want.Last || all[0].Damage != nil {
					a.Errorf("after one wrong response: %+v", all)
				}
				a.deny(object, everyRead)
				heads, err := a.repo.Heads(a.Context())
				if err == nil {
					_, err = a.repo.Examine(a.Context(), heads, ExamineOptions{Identities: a.identities, TempDir: a.temp})
				}
				if !errors.Is(err, objstore.ErrUnreachable) {
					a.Errorf("while the responses are wrong: %v", err)
				}
			})
		})
	}
}

func TestNotFoundNeedsAListing(t *testing.T) {
	inBucket(t, func(a *backupTest) {
		s := a.backUp(Config{})
		a.bucket.Fail(func(string, string) error { return fs.ErrNotExist })
		if _, err := archive.ReadManifest(a.Context(), a.bucket, s.Chain); err == nil {
			a.Error("the manifest counts as missing, although the listing has failed")
		}
	})
}

// An orphan is a chain without a manifest.
func TestRetentionOfOrphans(t *testing.T) {
	const keep = 3 * chainAge
	for name, c := range map[string]struct {
		lost    []string
		age     time.Duration
		deleted bool
	}{
		"recent":                {[]string{chain.CompleteName, chain.BaseName + "*"}, orphanAge / 2, false},
		"without a snapshot":    {[]string{chain.CompleteName, chain.BaseName + "*"}, orphanAge, true},
		"snapshot within keep":  {[]string{chain.CompleteName}, keep, false},
		"snapshot outside keep": {[]string{chain.CompleteName}, keep + orphanAge, true},
	} {
		t.Run(name, func(t *testing.T) {
			everywhere(t, func(a *backupTest) {
				orphan := a.backUp(Config{})
				for _, pattern := range c.lost {
					a.delete(a.objects(pattern)...)
				}
				time.Sleep(c.age)
				p := a.start(Config{Keep: keep})
				a.expectAll()
				deleted, reported := !a.has(orphan.Name), strings.Contains(p.text(), orphan.Name+" is deleted")
				if deleted != c.deleted || reported != c.deleted {
					a.Errorf("deleted: %v, want %v:\n%s", deleted, c.deleted, p.text())
				}
			})
		})
	}
}
