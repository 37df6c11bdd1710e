package backend

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

// platter is what the disk has of a state file while a start reads and syncs it.
type platter struct {
	path    string // of the file
	content []byte
	// unsynced are the places that the next sync takes from the file.
	unsynced []span
}

type span struct{ from, to int64 }

// follow is a hook for the file system that a start uses.
func (p *platter) follow(op memfs.Op) error {
	if op.Name != dir+"/0000000000000001/"+dbName {
		return nil
	}
	switch op.Kind {
	case memfs.OpWrite:
		p.unsynced = append(p.unsynced, span{op.Offset, op.Offset + int64(op.Len)})
	case memfs.OpSync:
		return p.sync()
	}
	return nil
}

func (p *platter) sync() error {
	seen, err := os.ReadFile(p.path)
	if err != nil {
		return err
	}
	if more := len(seen) - len(p.content); more > 0 {
		p.content = append(p.content, make([]byte, more)...)
	}
	for _, s := range p.unsynced {
		copy(p.content[s.from:s.to], seen[s.from:s.to])
	}
	p.unsynced = nil
	return nil
}

// killInCommit makes a commit and ends the process before the sync of its meta page. With failed the sync was tried and has
// failed: the system takes the page for stored.
func (r *crashRun) killInCommit(failed bool) (*platter, error) {
	last, err := r.commit()
	if err != nil {
		return nil, err
	}
	disk := &platter{path: dbPath(r.fs), content: make([]byte, last.size)}
	copy(disk.content, last.before)
	apply(disk.content, last.pages, 1, r.rng)
	if meta := last.meta[0]; !failed {
		disk.unsynced = []span{{meta.off, meta.off + int64(len(meta.data))}}
	}
	return disk, r.db.Close()
}

func (r *crashRun) commit() (recording, error) {
	b, after := r.batch()
	r.model = after
	return record(r.db, dbPath(r.fs), b)
}

// restartInCommit kills the process in a commit, starts it again, and cuts the power in that one's first commit. It returns how
// many images it has looked at.
func restartInCommit(t *testing.T, seed uint64, failed bool) (images int, err error) {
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
	disk, err := r.killInCommit(failed)
	if err != nil {
		return 0, err
	}
	after := r.model
	r.fs.SetHook(disk.follow)
	if r.db, err = Open(r.fs, dir, syncing()); err != nil {
		return 0, err
	}
	next, err := r.commit()
	if err != nil || next.size > int64(len(next.before)) { // to grow the file is to sync it
		return 0, err
	}
	for images < 5 {
		images++
		img := bytes.Clone(disk.content)
		apply(img, next.pages, anyShare(r.rng), r.rng)
		if err := r.survives(img, before, after); err != nil {
			return images, fmt.Errorf("image %d: %w", images, err)
		}
	}
	return images, nil
}

// survives checks an image that may be damaged.
func (r *crashRun) survives(img []byte, before, after map[string]string) error {
	if err := os.WriteFile(dbPath(r.spare), img, 0o600); err != nil {
		return err
	}
	// Of some damage bbolt would end this process: it looks for free pages in a goroutine of its own.
	d, err := openReadOnly(dbPath(r.spare))
	if err == nil {
		if err = sameContent(d, before); err != nil {
			err = sameContent(d, after)
		}
	}
	d.abandon()
	if err == nil {
		_, err = r.check(img, cutMeta, before, after)
	}
	return err
}

// TestPowerCutAfterRestart: what a start has read is on the disk before the next commit writes over what was free in it.
func TestPowerCutAfterRestart(t *testing.T) {
	const seeds = 15
	for name, failed := range map[string]bool{"killed": false, "sync failed": true} {
		t.Run(name, func(t *testing.T) {
			images, damaged := 0, 0
			for seed := range testkit.FixedSeeds(t, seeds) {
				n, err := restartInCommit(t, seed, failed)
				images += n
				if err != nil {
					damaged++
					t.Errorf("seed %d: %v\nrepeat the seed with -count=20, because the page layout varies", seed, err)
				}
			}
			t.Logf("%d images of %d runs; %d runs left a damaged state", images, seeds, damaged)
			if !testkit.Replaying() && images < 5*seeds/2 {
				t.Errorf("only %d images", images)
			}
		})
	}
}

// TestPowerCutInRestart cuts the power while a start writes the list of free pages, before each sync, and lets the next start commit.
func TestPowerCutInRestart(t *testing.T) {
	for seed := range testkit.FixedSeeds(t, 15) {
		if err := cutRestart(t, seed); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func cutRestart(t *testing.T, seed uint64) (err error) {
	r := newCrashRun(t, seed)
	if r.db, err = Create(r.fs, dir, syncing(), nil); err != nil {
		return err
	}
	defer func() { r.db.Close() }()
	for range 20 + r.rng.IntN(20) {
		if _, err := r.commit(); err != nil {
			return err
		}
	}
	if err := r.db.Close(); err != nil {
		return err
	}
	disk := &platter{path: dbPath(r.fs)}
	if disk.content, err = os.ReadFile(disk.path); err != nil {
		return err
	}
	syncs := 0
	r.fs.SetHook(func(op memfs.Op) error {
		if op.Kind == memfs.OpSync && op.Name == dir+"/0000000000000001/"+dbName {
			syncs++
			for range 5 {
				img, err := disk.cut(r.rng)
				if err == nil {
					err = r.checkAsBbolt(img)
				}
				if err == nil {
					err = r.survives(img, r.model, r.model)
				}
				if err != nil {
					t.Errorf("seed %d: power cut before sync %d: %v", seed, syncs, err)
				}
			}
		}
		return disk.follow(op)
	})
	if r.db, err = Open(r.fs, dir, syncing()); err == nil && syncs < 2 {
		err = fmt.Errorf("only %d syncs: the list and its meta page each need one", syncs)
	}
	return err
}

// checkAsBbolt checks an image with the list of free pages that it has.
func (r *crashRun) checkAsBbolt(img []byte) error {
	if err := os.WriteFile(dbPath(r.spare), img, 0o600); err != nil {
		return err
	}
	var found []error
	err := CheckPages(dbPath(r.spare), func(err error) { found = append(found, err) })
	return errors.Join(append(found, err)...)
}

// cut returns what the disk may have if the power is cut before the next sync: any of the sectors that were written.
func (p *platter) cut(rng *rand.Rand) ([]byte, error) {
	seen, err := os.ReadFile(p.path)
	if err != nil {
		return nil, err
	}
	img := make([]byte, max(len(seen), len(p.content)))
	copy(img, p.content)
	for _, s := range p.unsynced {
		for at := s.from; at < s.to; at += sectorSize {
			if end := min(at+sectorSize, s.to); rng.IntN(2) == 0 {
				copy(img[at:end], seen[at:end])
			}
		}
	}
	return img, nil
}
