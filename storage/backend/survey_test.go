package backend

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// TestFreePagesOfStaged: bbolt finds the same free pages in a list that a staged state has as by going over all pages, and goes on from there.
// Pages of 1 KiB make a list possible that is too long for the head of its page to count.
func TestFreePagesOfStaged(t *testing.T) {
	for rows, most := range map[int]int{0: 10, 300: 5000, 25_000: 200_000} {
		t.Run(fmt.Sprint(rows), func(t *testing.T) {
			sent := fileWithFreePages(t, rows)
			want, err := openBolt(sent, options(), false, nil)
			if err != nil {
				t.Fatal(err)
			}
			free := want.bolt.Stats().FreePageN
			mustClose(t, want)
			if free > most || rows > 300 && free <= boltfile.MaxElements {
				t.Fatalf("%d free pages", free)
			}
			content, err := os.ReadFile(sent)
			if err != nil {
				t.Fatal(err)
			}
			fsys := newFS(t)
			s, err := Stage(fsys, dir, options(), bytes.NewReader(content))
			if err != nil {
				t.Fatal(err)
			}
			d, err := s.Switch()
			if err != nil {
				t.Fatal(err)
			}
			if got := d.bolt.Stats().FreePageN; got != free {
				t.Errorf("the list has %d free pages, bbolt finds %d", got, free)
			}
			for range 3 { // the first commit gives up the list, the second one its pages
				checkCopy(t, dbPath(fsys))
				if err := d.Commit(put(Key, "b", "1")); err != nil {
					t.Fatal(err)
				}
			}
			mustClose(t, d)
			if err := CheckPages(dbPath(fsys), func(err error) { t.Error(err) }); err != nil {
				t.Error(err)
			}
		})
	}
}

// checkCopy looks at a copy of a file that is open.
func checkCopy(t *testing.T, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	copied := filepath.Join(t.TempDir(), "copy")
	if err := os.WriteFile(copied, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := CheckPages(copied, func(err error) { t.Error(err) }); err != nil {
		t.Error(err)
	}
}

// fileWithFreePages makes a state that has had so many large rows, and has few of them left.
func fileWithFreePages(t *testing.T, rows int) (path string) {
	t.Helper()
	path = filepath.Join(ramDir(t), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{PageSize: 1024, NoSync: true, NoGrowSync: true, NoFreelistSync: true})
	if err != nil {
		t.Fatal(err)
	}
	change := func(f func(b *bbolt.Bucket, key []byte) error) error {
		return db.Update(func(tx *bbolt.Tx) error {
			for i := range rows {
				if err := f(tx.Bucket(Key), fmt.Appendf(nil, "%06d", i)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, name := range buckets {
			if _, err := tx.CreateBucket(name); err != nil {
				return err
			}
		}
		return tx.Bucket(Key).Put([]byte("a"), make([]byte, 5000))
	})
	err = errors.Join(err,
		change(func(b *bbolt.Bucket, key []byte) error { return b.Put(key, make([]byte, 3000)) }),
		change(func(b *bbolt.Bucket, key []byte) error {
			if key[len(key)-1] == '7' {
				return nil
			}
			return b.Delete(key)
		}),
		db.Close())
	if err != nil {
		t.Fatal(err)
	}
	return path
}
