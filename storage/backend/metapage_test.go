package backend

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
)

// rottenDisk is a disk that has lost the newest meta page while memory still has it.
type rottenDisk struct {
	platter
	db         *DB
	unreadable bool
	failing    error    // of every write
	failsSync  error    // of every sync
	log        []string // what was done, in order
}

// rot damages the newest meta page of d below the page cache.
func rot(d *DB, unreadable bool) (*rottenDisk, error) {
	path := d.bolt.Path()
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	at, err := d.newestMeta()
	content[at+40] ^= 1
	r := &rottenDisk{platter: platter{path: path, content: content}, db: d, unreadable: unreadable}
	d.newest.disk = r
	return r, err
}

func (r *rottenDisk) ReadAt(p []byte, off int64) (int, error) {
	r.log = append(r.log, "read")
	if r.unreadable {
		return 0, env.ErrUnreadable
	}
	return copy(p, r.content[off:]), nil
}

func (r *rottenDisk) WriteAt(p []byte, off int64) (int, error) {
	r.log = append(r.log, "write")
	if r.failing != nil {
		return 0, r.failing
	}
	r.unsynced = append(r.unsynced, span{off, off + int64(len(p))})
	return r.db.file.WriteAt(p, off)
}

func (r *rottenDisk) Sync() error {
	r.log = append(r.log, "sync")
	if r.failsSync != nil {
		return r.failsSync
	}
	r.unreadable = false
	return r.sync()
}

// TestLostMetaPageIsWrittenFirst holds the order: nothing of a commit is written before the disk has the newest meta page.
func TestLostMetaPageIsWrittenFirst(t *testing.T) {
	for _, unreadable := range []bool{false, true} {
		d, err := Create(newFS(t), dir, syncing(), put(Meta, "index", "0"))
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		disk, err := rot(d, unreadable)
		if err != nil {
			t.Fatal(err)
		}
		onWrite(d, func(int64) error { disk.log = append(disk.log, "commit"); return nil })
		if err := d.Commit(put(Meta, "index", "1")); err != nil {
			t.Fatal(err)
		}
		if want := []string{"read", "write", "sync", "read", "commit"}; len(disk.log) < 5 || !slices.Equal(disk.log[:5], want) {
			t.Errorf("unreadable %t: %q, want %q first", unreadable, disk.log, want)
		}
		if !d.Mended() || d.Mended() {
			t.Errorf("unreadable %t: not reported once", unreadable)
		}
	}
}

// TestPowerCutAfterRot cuts the power in a commit when the disk has lost the newest meta page. The state before the commit or
// the one after it is left.
func TestPowerCutAfterRot(t *testing.T) {
	const seeds = 15
	images := 0
	for seed := range testkit.FixedSeeds(t, seeds) {
		n, err := rotThenCut(t, seed)
		images += n
		if err != nil {
			t.Errorf("seed %d: %v\nrepeat the seed with -count=20, because the page layout varies", seed, err)
		}
	}
	if t.Logf("%d images", images); !testkit.Replaying() && images < 5*seeds && !t.Failed() {
		t.Errorf("only %d images", images)
	}
}

func rotThenCut(t *testing.T, seed uint64) (images int, err error) {
	r := newCrashRun(t, seed)
	if r.db, err = Create(r.fs, dir, syncing(), nil); err != nil {
		return 0, err
	}
	defer func() { r.db.Close() }()
	for range 20 + r.rng.IntN(20) {
		if _, err := r.commit(); err != nil {
			return 0, err
		}
	}
	before := r.model
	disk, err := rot(r.db, r.rng.IntN(2) == 0)
	if err != nil {
		return 0, err
	}
	next, err := r.commit()
	if err != nil {
		return 0, err
	}
	for images < 10 {
		images++
		img := make([]byte, next.size)
		copy(img, disk.content)
		if images%2 == 0 {
			apply(img, next.pages, anyShare(r.rng), r.rng)
		} else {
			apply(img, next.pages, 1, r.rng)
			next.tearMeta(img, r.rng)
		}
		if err := r.survives(img, before, r.model); err != nil {
			return images, fmt.Errorf("image %d: %w", images, err)
		}
	}
	return images, nil
}

// TestLostMetaPageCannotBeWritten: nothing is committed. A full disk is tried again, any other error ends the handle.
func TestLostMetaPageCannotBeWritten(t *testing.T) {
	for _, c := range []struct {
		name        string
		write, sync error
		goesOn      bool
	}{
		{name: "full", write: &os.PathError{Op: "write", Path: "db", Err: syscall.ENOSPC}, goesOn: true},
		{name: "failing", write: &os.PathError{Op: "write", Path: "db", Err: syscall.EIO}},
		{name: "full at the sync", sync: &os.PathError{Op: "sync", Path: "db", Err: syscall.ENOSPC}},
	} {
		d, err := Create(newFS(t), dir, syncing(), put(Meta, "index", "0"))
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		disk, err := rot(d, false)
		if err != nil {
			t.Fatal(err)
		}
		disk.failing, disk.failsSync = c.write, c.sync
		if err := d.Commit(put(Meta, "index", "1")); err == nil || errors.Is(err, env.ErrNoSpace) != c.goesOn {
			t.Errorf("%s: %v", c.name, err)
		}
		if got := content(t, d); got != "meta/index=0\n" {
			t.Errorf("%s: committed %q", c.name, got)
		}
		disk.failing, disk.failsSync = nil, nil
		if err := d.Commit(put(Meta, "index", "1")); (err == nil) != c.goesOn {
			t.Errorf("%s, then well: %v", c.name, err)
		}
	}
}

// TestCommitAfterClose: by then the file may be somebody else's.
func TestCommitAfterClose(t *testing.T) {
	for _, changed := range []bool{false, true} {
		d, err := Create(newFS(t), dir, syncing(), nil)
		if err != nil {
			t.Fatal(err)
		}
		path, at := d.bolt.Path(), d.newest.at
		mustClose(t, d)
		before, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if changed {
			before[at]++
			if err := os.WriteFile(path, before, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := d.Commit(put(Key, "a", "1")); !errors.Is(err, ErrClosed) {
			t.Errorf("changed %t: %v", changed, err)
		}
		if after, err := os.ReadFile(path); err != nil || !bytes.Equal(after, before) {
			t.Errorf("changed %t: written to (%v)", changed, err)
		}
	}
}

// TestMetaPageFellOutOfMemory: bbolt reads the lost page and would go on from the state before.
func TestMetaPageFellOutOfMemory(t *testing.T) {
	d, err := Create(newFS(t), dir, syncing(), put(Meta, "index", "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := d.Commit(put(Key, "a", "1")); err != nil {
		t.Fatal(err)
	}
	at, err := d.newestMeta()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.file.WriteAt(make([]byte, d.pageSize), at); err != nil {
		t.Fatal(err)
	}
	if err := d.Commit(put(Key, "b", "2")); err != nil {
		t.Fatal(err)
	}
	if got := content(t, d); got != "key/a=1\nkey/b=2\nmeta/index=0\n" {
		t.Errorf("%q", got)
	}
}

// TestSoundMetaPageIsOnlyRead, on the disk of this machine: the read goes past the page cache where that can be done, beside
// bbolt's mapping.
func TestSoundMetaPageIsOnlyRead(t *testing.T) {
	d, err := openBolt(filepath.Join(t.TempDir(), "db"), syncing(), true, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	disk := &readOnlyDisk{ReaderAt: d.newest.disk}
	d.newest.disk = disk
	for i := range 20 {
		if err := d.Commit(many(i)); err != nil {
			t.Fatal(err)
		}
	}
	if disk.changes > 0 || d.Mended() {
		t.Errorf("%d writes and syncs", disk.changes)
	}
}

type readOnlyDisk struct {
	io.ReaderAt
	changes int
}

func (d *readOnlyDisk) WriteAt(p []byte, _ int64) (int, error) { d.changes++; return len(p), nil }
func (d *readOnlyDisk) Sync() error                            { d.changes++; return nil }

// BenchmarkSecureNewest is what the check adds to a commit.
func BenchmarkSecureNewest(b *testing.B) {
	d, err := openBolt(filepath.Join(b.TempDir(), "db"), syncing(), true, nil)
	if err != nil {
		b.Fatal(err)
	}
	defer d.Close()
	before := bytes.Clone(d.newest.content)
	for b.Loop() {
		if err := d.secureNewest(); err != nil {
			b.Fatal(err)
		}
	}
	if before == nil || d.Mended() {
		b.Fatal("nothing was checked, or something was found")
	}
}
