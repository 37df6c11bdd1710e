package backend

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

// fragmented leaves a state file that is mostly free pages, and returns what it holds.
func fragmented(t testing.TB, fsys *memfs.FS) string {
	t.Helper()
	d := mustCreate(t, fsys, put(Meta, "index", "1"))
	defer mustClose(t, d)
	large := strings.Repeat("v", 10_000)
	fill, empty := new(Batch), new(Batch)
	for i := range 100 {
		key := fmt.Appendf(nil, "%03d", i)
		fill.Put(Key, key, []byte(large))
		fill.Put(Lease, key, []byte("60"))
		if i%10 > 0 {
			empty.Delete(Key, key)
		}
	}
	for _, b := range []*Batch{fill, empty} {
		if err := d.Commit(b); err != nil {
			t.Fatal(err)
		}
	}
	return content(t, d)
}

// defragment does all of it.
func defragment(fsys env.FS) error {
	d, err := Defragment(fsys, dir, options(), nil)
	if err != nil {
		return err
	}
	return d.Switch()
}

func TestDefragment(t *testing.T) {
	fsys := newFS(t)
	want := fragmented(t, fsys)
	var copied int
	made, err := Defragment(fsys, dir, options(), func(bytes int) { copied += bytes })
	if err != nil {
		t.Fatal(err)
	}
	if err := made.Switch(); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(fsys.MapPath(dir + "/0000000000000002/db"))
	if err != nil {
		t.Fatal(err)
	}
	if made.After != info.Size() || made.After > made.Before/2 || copied < 100_000 || copied > int(made.After) {
		t.Errorf("%d bytes before, %d after, %d copied; the file has %d", made.Before, made.After, copied, info.Size())
	}
	d := mustOpen(t, fsys)
	defer mustClose(t, d)
	if content(t, d) != want {
		t.Error("the copy has other content")
	}
	if err := checkPages(d); err != nil {
		t.Error(err)
	}
	if got := generations(t, fsys); !slices.Equal(got, []uint64{2}) {
		t.Errorf("generations left: %v", got)
	}
	if err := d.Commit(put(Key, "new", "1")); err != nil {
		t.Error(err)
	}
}

// A build that knows fewer buckets than the one that wrote the file leaves none out.
func TestDefragmentCopiesUnknownBuckets(t *testing.T) {
	fsys := newFS(t)
	d := mustCreate(t, fsys, nil)
	err := d.update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucket([]byte("later"))
		if err != nil {
			return err
		}
		return b.Put([]byte("k"), []byte("v"))
	})
	if err != nil {
		t.Fatal(err)
	}
	mustClose(t, d)
	if err := defragment(fsys); err != nil {
		t.Fatal(err)
	}
	d = mustOpen(t, fsys)
	defer mustClose(t, d)
	if got := content(t, d); got != "later/k=v\n" {
		t.Errorf("the copy has %q", got)
	}
}

func TestCrashInDefragment(t *testing.T) {
	want, ended := "", false
	seen := map[uint64]int{}
	crashes(t, func(fsys *memfs.FS) {
		want, ended = fragmented(t, fsys), false
	}, func(fsys *memfs.FS) {
		if err := defragment(fsys); err != nil {
			t.Fatal(err)
		}
		ended = true
	}, func(fsys *memfs.FS, when string) {
		g, err := currentGeneration(fsys, dir)
		if err != nil || ended && g.number != 2 {
			t.Fatalf("%s: generation %d is current: %v", when, g.number, err)
		}
		seen[g.number]++
		if err := defragment(fsys); err != nil { // the user tries again
			t.Fatalf("%s: %v", when, err)
		}
		d, err := Open(fsys, dir, options())
		if err != nil {
			t.Fatalf("%s: %v", when, err)
		}
		if content(t, d) != want {
			t.Fatalf("%s: other content", when)
		}
		if left := generations(t, fsys); len(left) != 1 {
			t.Fatalf("%s: generations left: %v", when, left)
		}
		mustClose(t, d)
	})
	if seen[1] == 0 || seen[2] == 0 {
		t.Errorf("crashes left the old and the new generation so often: %v", seen)
	}
}

// A process that is killed leaves a CURRENT that a power cut may take back. The next run must not have removed what that names.
func TestKilledInDefragment(t *testing.T) {
	for at, crashed := 1, true; crashed; at++ {
		fsys := newFS(t)
		want := fragmented(t, fsys)
		fsys.SetHook(memfs.CrashAt(at))
		crashed, _ = memfs.Catch(func() error { return defragment(fsys) })
		fsys = fsys.ProcessCrash()
		fsys.SetHook(memfs.CrashAt(at))
		memfs.Catch(func() error { return defragment(fsys) })
		for image := range uint64(8) {
			left := fsys.CrashClone(rand.New(rand.NewPCG(uint64(at), image)), ramDir(t))
			d, err := Open(left, dir, options())
			if err != nil {
				t.Fatalf("killed at operation %d, image %d: %v", at, image, err)
			}
			if content(t, d) != want {
				t.Fatalf("killed at operation %d, image %d: other content", at, image)
			}
			mustClose(t, d)
		}
	}
}

func TestDefragmentOnAFullDisk(t *testing.T) {
	fsys := newFS(t)
	want := fragmented(t, fsys)
	fsys.SetCapacity(fsys.Used() + spareBytes/2)
	if err := defragment(fsys); !errors.Is(err, env.ErrNoSpace) {
		t.Fatalf("on a full disk: %v", err)
	}
	if got := generations(t, fsys); !slices.Equal(got, []uint64{1}) {
		t.Errorf("generations left: %v", got)
	}
	d := mustOpen(t, fsys)
	defer mustClose(t, d)
	if content(t, d) != want {
		t.Error("the state has changed")
	}
}

// What Open would refuse is no better for having been copied.
func TestDefragmentRefusesDamage(t *testing.T) {
	for name, c := range map[string]struct {
		damage func(fsys *memfs.FS) error
		want   error
	}{
		"no state":  {func(fsys *memfs.FS) error { return fsys.Remove(dir + "/" + currentName) }, fs.ErrNotExist},
		"condemned": {func(fsys *memfs.FS) error { return Condemn(fsys, dir, "it rots") }, ErrDamaged},
		"killed two attempts to open it": {func(fsys *memfs.FS) error {
			return writeFile(fsys, dir+"/0000000000000001/"+reopeningName, nil)
		}, ErrSuspect},
		"rotten": {func(fsys *memfs.FS) error {
			f, err := os.OpenFile(fsys.MapPath(dir+"/0000000000000001/db"), os.O_RDWR, 0)
			if err != nil {
				return err
			}
			_, err = f.WriteAt(make([]byte, 2*os.Getpagesize()), 0)
			return errors.Join(err, f.Close())
		}, ErrDamaged},
	} {
		fsys := newFS(t)
		fragmented(t, fsys)
		if err := c.damage(fsys); err != nil {
			t.Fatal(err)
		}
		if err := defragment(fsys); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
