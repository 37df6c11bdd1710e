package backend

import (
	"bytes"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/internal/env"
)

const (
	// copyBatchBytes bounds the memory of a copy, and what one transaction of it writes.
	copyBatchBytes = 16 << 20
	// spareBytes is the space that a copy leaves to the other users of the disk.
	spareBytes = 2 * copyBatchBytes
)

// Defragmented is a copy of the current generation without its free pages: complete, durable, and not current yet.
type Defragmented struct {
	Before, After int64 // sizes of both files

	g generation
}

// Defragment makes such a copy. Nobody may have the state open until after Switch, and the original stays as it is until then.
// ErrNoSpace says that there is no room for a copy. copied is called with the bytes of each part; it may be nil.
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
	if err := d.g.makeCurrent(); err != nil {
		return fmt.Errorf("switch to the defragmented state: %w", err)
	}
	d.g.sweep()
	return nil
}

// copy makes a new generation with everything that this one has, ready to become current.
func (g generation) copy(o Options, copied func(bytes int)) (made generation, err error) {
	source, err := g.openToCopy()
	if err != nil {
		return made, err
	}
	defer source.abandon()
	if made, err = newGeneration(g.fs, g.dir); err != nil {
		return made, err
	}
	if err = made.fillFrom(source, o, copied); err == nil {
		err = made.compareWith(source)
	}
	if err == nil {
		err = g.fs.SyncDir(made.path())
	}
	if err == nil {
		err = made.nominate()
	}
	if err != nil {
		made.remove() // best effort; the next sweep tries again
	}
	return made, err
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
	d, err := g.openInMemory()
	if err == nil {
		err = d.requireBuckets()
	}
	if err != nil {
		d.abandon()
		return nil, classify(err)
	}
	return d, nil
}

// openInMemory opens the file for reading, once the system has read all of it.
func (g generation) openInMemory() (*DB, error) {
	d, err := openReadOnly(g.osPath())
	if err == nil {
		readAhead(d.file)
	}
	return d, err
}

func (g generation) size() (int64, error) {
	f, err := g.fs.Open(g.file(dbName))
	if err != nil {
		return 0, err
	}
	size, err := f.Size()
	return size, errors.Join(err, f.Close())
}

// fillFrom makes the file of a new generation with all that source has.
func (g generation) fillFrom(source *DB, o Options, copied func(bytes int)) error {
	d, err := openBolt(g.osPath(), o, true, nil)
	if err != nil {
		return err
	}
	err = source.Read(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error { return g.fillBucket(d, name, bucket, copied) })
	})
	if err != nil {
		d.abandon()
		return classify(err)
	}
	return d.Close()
}

func (g generation) fillBucket(d *DB, name []byte, from *bbolt.Bucket, copied func(bytes int)) error {
	err := d.update(func(tx *bbolt.Tx) error {
		_, err := tx.CreateBucketIfNotExists(name) // a later build may have more than this one
		return err
	})
	if err != nil {
		return err
	}
	var b Batch
	c := from.Cursor()
	k, v := c.First()
	for k != nil {
		for ; k != nil && b.Bytes() < copyBatchBytes; k, v = c.Next() {
			b.Put(name, k, v)
		}
		free, err := g.fs.Free(g.dir)
		if err == nil && free < spareBytes {
			err = env.ErrNoSpace
		}
		if err == nil {
			err = d.Commit(&b)
		}
		if err != nil {
			return err
		}
		if copied != nil {
			copied(b.Bytes())
		}
		b.Reset()
	}
	return nil
}

// compareWith reads the file of a new generation back from the disk, because the original will be deleted.
func (g generation) compareWith(source *DB) error {
	f, err := g.fs.Open(g.file(dbName))
	if err != nil {
		return err
	}
	size, err := f.Size()
	f.Forget(0, size)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	d, err := g.openInMemory()
	if err == nil {
		err = source.Read(func(want *bbolt.Tx) error {
			return d.Read(func(got *bbolt.Tx) error { return sameRows(want, got) })
		})
	}
	d.abandon()
	return classify(err)
}

func sameRows(want, got *bbolt.Tx) error {
	return want.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
		other := got.Bucket(name)
		if other == nil {
			return missingBucket(name)
		}
		a, b := bucket.Cursor(), other.Cursor()
		k, v := a.First()
		l, w := b.First()
		for k != nil && bytes.Equal(k, l) && bytes.Equal(v, w) {
			k, v = a.Next()
			l, w = b.Next()
		}
		if k != nil || l != nil {
			return fmt.Errorf("the copy differs from the original in bucket %s: %w", name, errBadCopy)
		}
		return nil
	})
}

var errBadCopy = errors.New("this machine's disk or memory is faulty")
