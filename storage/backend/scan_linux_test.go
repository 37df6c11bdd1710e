package backend

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

// TestReadInBlocks: whoever opens a state file that is not in memory, or scans one, does not wait for the disk at every page.
func TestReadInBlocks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	d, err := openBolt(path, options(), true, nil)
	if err != nil {
		t.Fatal(err)
	}
	const rows = 16 << 10
	var b Batch
	for i := range rows {
		b.Put(Key, fmt.Appendf(nil, "%08d", i), bytes.Repeat([]byte("v"), 1<<10))
	}
	if err := d.Commit(&b); err != nil {
		t.Fatal(err)
	}
	pages := d.Size() / int64(d.pageSize)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}

	// waits counts how often this process waits for the disk to read a page of the mapping while f runs, and nothing of the file is in
	// memory.
	waits := func(f func()) int64 {
		drop(t, path)
		before := majorFaults(t)
		f()
		return majorFaults(t) - before
	}
	// reading is that for a file that is open. Only pages that are not mapped can be dropped, as after opening it for reading alone.
	reading := func(count func(d *DB, tx *bbolt.Tx) int) int64 {
		d, err := openReadOnly(path)
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		return waits(func() {
			if err := d.Read(func(tx *bbolt.Tx) error {
				if n := count(d, tx); n != rows {
					t.Errorf("%d rows instead of %d", n, rows)
				}
				return nil
			}); err != nil {
				t.Error(err)
			}
		})
	}
	plain := reading(func(_ *DB, tx *bbolt.Tx) (n int) {
		_ = tx.Bucket(Key).ForEach(func(_, _ []byte) error { n++; return nil })
		return n
	})
	if plain < pages/2 {
		t.Skipf("bbolt's own cursor waited %d times for %d pages: this file system keeps them in memory", plain, pages)
	}
	scanned := reading(func(d *DB, tx *bbolt.Tx) (n int) {
		s := d.Scan(tx, Key)
		for k, _ := s.First(); k != nil; k, _ = s.Next() {
			n++
		}
		return n
	})
	opened := waits(func() {
		d, err := openBolt(path, options(), false, nil)
		if err != nil {
			t.Error(err)
			return
		}
		d.Close()
	})
	t.Logf("waits for %d pages: %d with bbolt's cursor, %d with Scan, %d to open the file", pages, plain, scanned, opened)
	for what, n := range map[string]int64{"a scan": scanned, "opening the file": opened} {
		if n > pages/10 {
			t.Errorf("%s waited for the disk %d times, for %d pages", what, n, pages)
		}
	}
}

// drop has the system forget what it holds of a file in memory.
func drop(t *testing.T, path string) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		t.Fatal(err)
	}
}

func majorFaults(t *testing.T) int64 {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return u.Majflt
}

// A compaction deletes rows that were written minutes ago, and that the kernel may have evicted since.
func TestDeletesReadInBlocks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	d, err := openBolt(path, options(), true, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	const rows, perCommit = 16_000, 500
	commitAll := func(change func(b *Batch, key []byte, i int)) {
		var b Batch
		for i := range rows {
			if change(&b, fmt.Appendf(nil, "%08d", i), i); i%perCommit == perCommit-1 {
				deleted := func(yield func([]byte) bool) {
					for _, o := range b.ops {
						if o.delete && !yield(o.key) {
							return
						}
					}
				}
				if _, err := d.PlanRemoval(deleted, func(Removal) bool { return true }); err != nil {
					t.Fatal(err)
				}
				if err := d.Commit(&b); err != nil {
					t.Fatal(err)
				}
				b.Reset()
			}
		}
	}
	sizes := []int{500, 4500, 500, 800, 500, 4500, 4500} // node leases, events and compressed pods
	commitAll(func(b *Batch, key []byte, i int) { b.Put(Key, key, make([]byte, sizes[i%len(sizes)])) })
	pages := d.Size() / int64(d.pageSize)
	if err := d.Read(func(tx *bbolt.Tx) error { unmapPages(tx); return nil }); err != nil {
		t.Fatal(err)
	}
	drop(t, path)

	before, began := majorFaults(t), time.Now()
	commitAll(func(b *Batch, key []byte, i int) {
		if i%10 > 0 {
			b.Delete(Key, key)
		}
	})
	waits := majorFaults(t) - before
	t.Logf("%d waits for the disk in %v, for %d pages", waits, time.Since(began), pages)
	if waits > pages/5 {
		t.Error("the commits read most pages one by one")
	}
}
