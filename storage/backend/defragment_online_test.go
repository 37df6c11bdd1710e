package backend

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

const copyFile = dir + "/0000000000000002/" + dbName

// online is an open state with a model of its content, for a defragmentation in small steps.
type online struct {
	*crashRun
	t *testing.T
	o Options
	f *Defragmentation
}

func newOnline(t *testing.T, seed uint64, commits int) *online {
	t.Helper()
	r := &online{t: t, o: syncing(), crashRun: &crashRun{rng: rand.New(rand.NewPCG(seed, 0)), fs: newFS(t), model: map[string]string{}}}
	r.o.StepBytes = 4 << 10
	r.o.MapBytes = 64 << 20 // no commit waits for a pin
	var err error
	if r.db, err = Create(r.fs, dir, r.o, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.db.Close() })
	for range commits {
		r.commit()
	}
	return r
}

func (r *online) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// commit makes random changes on both sides of the copy's position.
func (r *online) commit() {
	r.t.Helper()
	b, after := r.batch()
	r.must(r.db.Commit(b))
	r.model = after
}

func (r *online) begin() {
	r.t.Helper()
	var err error
	r.f, err = r.db.Defragment(r.fs, dir, r.o)
	r.must(err)
}

// stepUntil runs steps, and between two of them calls between, until the defragmentation is in a phase.
func (r *online) stepUntil(phase defragPhase, between func()) {
	r.t.Helper()
	for {
		_, err := r.f.Step()
		r.must(err)
		if r.f.phase >= phase {
			return
		}
		between()
	}
}

// cleanUp expects that only one generation is left, with the content of the model.
func (r *online) cleanUp(generation uint64) {
	r.t.Helper()
	for status := CleanupPartial; status != CleanupDone; {
		var err error
		status, err = r.f.Cleanup()
		r.must(err)
	}
	if got := generations(r.t, r.fs); !slices.Equal(got, []uint64{generation}) {
		r.t.Errorf("generations left: %v, want %d", got, generation)
	}
	r.commit()
	r.must(errors.Join(sameContent(r.db, r.model), checkPages(r.db), r.db.Close()))
	r.db = mustOpen(r.t, r.fs)
	r.must(sameContent(r.db, r.model))
}

func TestDefragmentBesideCommits(t *testing.T) {
	for seed := range testkit.FixedSeeds(t, 10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := newOnline(t, seed, 20)
			r.begin()
			r.stepUntil(defragReady, r.commit)
			r.must(r.f.Switch())
			r.must(sameContent(r.db, r.model))
			r.commit()
			r.cleanUp(2)
		})
	}
}

// Each commit appends more than a step copies, and the defragmentation still ends.
func TestDefragmentUnderFasterWrites(t *testing.T) {
	r := newOnline(t, 1, 5)
	r.begin()
	steps := 0
	r.stepUntil(defragReady, func() {
		if steps++; steps > 200 {
			t.Fatal("the copy does not catch up")
		}
		key, value := fmt.Sprintf("z%05d", steps), string(make([]byte, 2*r.o.StepBytes))
		r.must(r.db.Commit(put(Key, key, value)))
		r.model["key/"+key] = value
	})
	r.must(r.f.Switch())
	r.cleanUp(2)
}

// TestCrashImagesOfTheSwitch cuts the power at every file operation of a defragmentation beside commits. The copy keeps what was synced,
// and any subset of the sectors written since. Every image must hold all acknowledged commits.
func TestCrashImagesOfTheSwitch(t *testing.T) {
	current := map[uint64]int{}
	for at, crashed := 1, true; crashed; at++ {
		r := newOnline(t, 1, 3)
		var synced []byte
		crash := memfs.CrashAt(at)
		r.fs.SetHook(func(op memfs.Op) error {
			err := crash(op)
			if op.Kind == memfs.OpSync && op.Name == copyFile {
				synced = r.fs.Peek(copyFile)
			}
			return err
		})
		crashed, _ = memfs.Catch(func() error {
			r.begin()
			r.stepUntil(defragReady, r.commit)
			r.commit() // so the copy is not ready any more
			r.stepUntil(defragReady, r.commit)
			r.must(r.f.Switch())
			generations(t, r.fs) // a crash point at which the switch is durable, and no later commit has synced the copy
			r.commit()
			if !r.db.bolt.NoSync {
				synced = r.fs.Peek(copyFile)
			}
			_, err := r.f.Cleanup()
			r.must(err)
			return nil
		})
		for image := range uint64(3) {
			rng := rand.New(rand.NewPCG(uint64(at), image))
			left := r.fs.CrashClone(rng, ramDir(t))
			if written := left.Peek(copyFile); len(written) > 0 {
				disk := make([]byte, len(written))
				copy(disk, synced)
				apply(disk, []diskWrite{{0, written}}, float64(image)*0.45, rng)
				r.must(os.WriteFile(left.MapPath(copyFile), disk, 0o600))
			}
			d, err := Open(left, dir, options())
			if err == nil {
				err = errors.Join(sameContent(d, r.model), checkPages(d), d.Close())
			}
			kept := generations(t, left)
			if err != nil || len(kept) != 1 {
				t.Fatalf("crash at operation %d, image %d: generations %v: %v", at, image, kept, err)
			}
			current[kept[0]]++
		}
		r.db.Close()
	}
	if current[1] == 0 || current[2] < 6 {
		t.Errorf("crashes left the original and the copy current so often: %v", current)
	}
}

// A pin and a transaction that began before the switch keep reading the original, which is deleted in parts after them.
func TestReadersKeepTheOriginal(t *testing.T) {
	r := newOnline(t, 1, 20)
	r.must(r.db.Commit(put(Lease, "large", string(make([]byte, truncateBytes)))))
	free := new(Batch)
	free.Delete(Lease, []byte("large"))
	r.must(r.db.Commit(free))
	before := r.db.Size()
	r.begin()
	r.stepUntil(defragReady, func() {})
	expect := func(want CleanupStatus) {
		t.Helper()
		if got, err := r.f.Cleanup(); got != want || err != nil {
			t.Fatalf("cleanup status %d, want %d: %v", got, want, err)
		}
	}
	pin, err := r.db.Pin()
	r.must(err)
	defer pin.Close()
	r.must(r.db.Read(func(tx *bbolt.Tx) error {
		r.must(r.f.Switch())
		expect(CleanupPinned)
		rows := r.db.Rows(tx, Key)
		return tx.Bucket(Key).ForEach(func(k, v []byte) error {
			if key, value, err := rows.Next(); err != nil || !bytes.Equal(key, k) || !bytes.Equal(value, v) {
				return fmt.Errorf("row %s instead of %s: %w", key, k, err)
			}
			return nil
		})
	}))
	expect(CleanupPinned)
	if _, err := pin.ReadAt(make([]byte, 4096), before-4096); err != nil || r.db.Size() > before/10 {
		t.Errorf("%d bytes, %d before; reading the pin: %v", r.db.Size(), before, err)
	}
	pin.Close()
	expect(CleanupPartial)
	r.cleanUp(2)
}

func TestReadsNeverFailDuringASwitch(t *testing.T) {
	r := newOnline(t, 1, 2)
	var readers sync.WaitGroup
	var stop atomic.Bool
	defer readers.Wait()
	defer stop.Store(true)
	for range 2 {
		readers.Go(func() {
			for !stop.Load() {
				if err := r.db.CheckTree(); err != nil || r.db.InUse() == 0 {
					t.Errorf("read: %v", err)
					return
				}
				runtime.Gosched()
			}
		})
	}
	for range 5 {
		r.begin()
		r.commit()
		r.stepUntil(defragReady, func() {})
		r.must(r.f.Switch())
		for status := CleanupPartial; status != CleanupDone; {
			status, _ = r.f.Cleanup()
			runtime.Gosched()
		}
	}
}

func noSpaceLeft([]byte, int64) (int, error) {
	return 0, &os.PathError{Op: "write", Path: dbName, Err: syscall.ENOSPC}
}

func TestRefusedBatchReachesNeitherFile(t *testing.T) {
	r := newOnline(t, 1, 10)
	r.begin()
	r.stepUntil(defragComparing, r.commit)
	hook := writeHook(r.db)
	write := *hook
	*hook = noSpaceLeft
	if err := r.db.Commit(put(Key, "00000", "refused")); !errors.Is(err, env.ErrNoSpace) {
		t.Fatalf("commit on a full disk: %v", err)
	}
	*hook = write
	r.stepUntil(defragReady, func() {})
	r.must(r.f.Switch())
	r.cleanUp(2)
}

// After each of these the original stays current and takes commits.
func TestDefragmentGivesUp(t *testing.T) {
	errDisk := errors.New("disk error")
	for name, c := range map[string]struct {
		fault func(r *online)
		want  error
	}{
		"no space for a batch in the copy": {func(r *online) {
			*writeHook(&DB{handle: r.f.spare}) = noSpaceLeft
			r.commit()
		}, env.ErrNoSpace},
		"a write to the copy fails": {func(r *online) {
			*writeHook(&DB{handle: r.f.spare}) = func([]byte, int64) (int, error) { return 0, syscall.EIO }
			r.commit()
		}, syscall.EIO},
		"a sync fails once": {func(r *online) {
			r.fs.SetHook(func(op memfs.Op) error {
				if op.Kind != memfs.OpSync {
					return nil
				}
				r.fs.SetHook(nil)
				return errDisk
			})
		}, errDisk},
		"another value":            {func(r *online) { r.must(r.f.spare.update(put(Lease, "a", "other").apply)) }, ErrBadCopy},
		"a surplus row":            {func(r *online) { r.must(r.f.spare.update(put(Lease, "c", "1").apply)) }, ErrBadCopy},
		"a row in an empty bucket": {func(r *online) { r.must(r.f.spare.update(put(Auth, "a", "1").apply)) }, ErrBadCopy},
		"a missing row": {func(r *online) {
			r.must(r.f.spare.update(func(tx *bbolt.Tx) error { return tx.Bucket(Lease).Delete([]byte("b")) }))
		}, ErrBadCopy},
	} {
		t.Run(name, func(t *testing.T) {
			r := newOnline(t, 1, 5)
			r.must(r.db.Commit(put(Lease, "a", "1", "b", "1")))
			r.model["lease/a"], r.model["lease/b"] = "1", "1"
			r.begin()
			r.stepUntil(defragComparing, r.commit)
			c.fault(r)
			var ready bool
			var err error
			for !ready && err == nil {
				ready, err = r.f.Step()
			}
			if _, again := r.f.Step(); !errors.Is(err, c.want) || !errors.Is(again, c.want) {
				t.Fatalf("got %v and then %v, want %v", err, again, c.want)
			}
			if errors.Is(err, ErrDamaged) {
				t.Errorf("a fault of the copy is reported as corruption: %v", err)
			}
			r.cleanUp(1)
		})
	}
}

func TestCopyDoesNotEscapeAQuarantine(t *testing.T) {
	r := newOnline(t, 1, 3)
	r.begin()
	r.stepUntil(defragReady, r.commit)
	r.must(Condemn(r.fs, dir, "it has diverged"))
	if err := r.f.Switch(); !errors.Is(err, ErrDamaged) {
		t.Fatalf("switch: %v", err)
	}
}

// A commit to either file alone could be lost, and either file may be needed.
func TestSwitchWithUnknownOutcome(t *testing.T) {
	r := newOnline(t, 1, 3)
	r.begin()
	r.stepUntil(defragReady, r.commit)
	r.fs.SetHook(func(op memfs.Op) error {
		if op.Kind == memfs.OpSyncDir {
			return syscall.EIO
		}
		return nil
	})
	if err := r.f.Switch(); !errors.Is(err, ErrSwitchUnknown) {
		t.Fatalf("switch: %v", err)
	}
	if err := r.db.Commit(put(Key, "late", "1")); err == nil {
		t.Error("a commit was accepted")
	}
	if _, err := r.f.Cleanup(); err != nil || len(generations(t, r.fs)) != 2 {
		t.Errorf("generations left: %v; %v", generations(t, r.fs), err)
	}
}

// A snapshot is staged during a defragmentation, and installed before or after its switch.
func TestDefragmentBesideASnapshot(t *testing.T) {
	for _, switched := range []bool{false, true} {
		r := newOnline(t, 1, 3)
		var snapshot bytes.Buffer
		want := content(t, r.db)
		pin, err := r.db.Pin()
		r.must(err)
		_, err = pin.WriteTo(&snapshot)
		pin.Close()
		r.must(err)
		r.begin()
		r.stepUntil(defragCopying, nil)
		staged, err := Stage(r.fs, dir, r.o, &snapshot)
		r.must(err)
		if r.commit(); switched {
			r.stepUntil(defragReady, r.commit)
			r.must(r.f.Switch())
		}
		r.must(r.db.Close())
		r.db, err = staged.Switch()
		r.must(err)
		if _, err := r.f.Step(); !errors.Is(err, ErrClosed) {
			t.Errorf("step after the installation: %v", err)
		}
		_, err = r.f.Cleanup()
		r.must(errors.Join(err, r.db.Close()))
		r.db = mustOpen(t, r.fs)
		if got := generations(t, r.fs); content(t, r.db) != want || !slices.Equal(got, []uint64{3}) {
			t.Errorf("switched %t: other content, or generations %v", switched, got)
		}
	}
}
