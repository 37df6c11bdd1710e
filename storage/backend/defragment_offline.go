package backend

import (
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/env"
)

const (
	// offlineStepBytes bounds the memory of an offline copy.
	offlineStepBytes = 16 << 20
	// spareBytes is the space that an offline copy leaves to the other users of the disk.
	spareBytes = 2 * offlineStepBytes
)

// Defragmented is a copy of the current generation without its free pages: complete, durable, and not current yet.
type Defragmented struct {
	Before, After int64 // sizes of both files

	g generation
}

// Defragment runs the steps of a [Defragmentation] on a state that nobody has open until after Switch. The original stays as it is until
// then. ErrNoSpace says that there is no room for a copy. copied is called with the bytes of each part; it may be nil.
func Defragment(fsys env.FS, dir string, o Options, copied func(bytes int)) (*Defragmented, error) {
	old, err := currentGeneration(fsys, dir)
	if err != nil {
		return nil, fmt.Errorf("defragment state: %w", err)
	}
	g, err := old.copy(o, copied)
	if err != nil {
		return nil, fmt.Errorf("defragment state %s: %w", old, err)
	}
	d := &Defragmented{g: g}
	if d.Before, err = old.size(); err == nil {
		d.After, err = g.size()
	}
	if err != nil {
		return nil, fmt.Errorf("defragment state %s: %w", old, err)
	}
	return d, nil
}

// Switch makes the copy current and deletes the original. After an error or a crash one of the two is current and whole, and the
// next Open removes the other.
func (d *Defragmented) Switch() error {
	if err := d.g.makeCurrentFrom(defragmentedName); err != nil {
		return fmt.Errorf("switch to the defragmented state: %w", err)
	}
	d.g.sweep()
	return nil
}

// copy makes a new generation with everything that this one has, ready to become current.
func (g generation) copy(o Options, copied func(bytes int)) (generation, error) {
	source, err := g.openToCopy()
	if err != nil {
		return generation{}, err
	}
	defer source.Close() // also closes the copy, which is durable if it is used
	o.StepBytes = offlineStepBytes
	f, err := source.Defragment(g.fs, g.dir, o)
	if err != nil {
		return generation{}, err
	}
	if err = f.runSteps(copied); err != nil {
		f.made.remove() // best effort; the next sweep tries again
	}
	return f.made, err
}

func (f *Defragmentation) runSteps(copied func(bytes int)) error {
	for {
		free, err := f.made.fs.Free(f.made.dir)
		if err != nil {
			return err
		}
		if free < spareBytes && f.phase <= defragCopying {
			return env.ErrNoSpace
		}
		before := f.copied
		if ready, err := f.Step(); ready || err != nil {
			return err
		}
		if copied != nil && f.copied > before {
			copied(f.copied - before)
		}
	}
}

// openToCopy opens the current generation for reading, and removes all others to make room. What two attempts to open it did not
// survive is not copied, because the copy would have a clean record.
func (g generation) openToCopy() (*DB, error) {
	if err := g.refuseCondemned(nil); err != nil {
		return nil, err
	}
	if suspect, err := g.has(reopeningName); err != nil {
		return nil, err
	} else if suspect {
		return nil, ErrSuspect
	}
	if err := checkFile(g.osPath()); err != nil {
		return nil, err
	}
	if err := g.fs.SyncDir(g.dir); err != nil { // as in Open: no power cut may bring back another CURRENT
		return nil, err
	}
	g.sweep()
	d, err := openReadOnly(g.osPath())
	if err == nil {
		err = d.requireBuckets()
	}
	if err != nil {
		d.abandon()
		return nil, classify(err)
	}
	return d, nil
}

func (g generation) size() (int64, error) {
	f, err := g.fs.Open(g.file(dbName))
	if err != nil {
		return 0, err
	}
	size, err := f.Size()
	return size, errors.Join(err, f.Close())
}
