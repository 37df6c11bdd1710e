package backend

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// Content is one bucket of an [Export].
type Content struct {
	Bucket []byte
	// Rows calls add with each row, in the order of the keys. It is called twice and has to give the same rows. The first time only
	// their sizes count: verify is false, and rows that travel need not be verified. What add gets must stay as it is until the
	// pin is closed. Nil: there are none.
	Rows func(tx *bbolt.Tx, verify bool, add func(key, value []byte) error) error
}

// Export writes chosen rows of a pinned state as a new bbolt file, from its first byte to its last, so that it can be sent while
// it is made. No memory of the state file's own pages goes with it: those that are free still hold what was deleted.
//
// It goes over the rows twice, since the first page says how many there are. The first time it only counts.
type Export struct {
	pin     *Pin
	content []Content
	buckets []boltfile.Bucket
	pages   uint64
}

// Export counts the pages of a new file. goOn is called every now and then, and its error ends the work.
func (p *Pin) Export(content []Content, goOn func() error) (*Export, error) {
	x := &Export{pin: p, content: slices.Clone(content)}
	slices.SortFunc(x.content, func(a, b Content) int { return bytes.Compare(a.Bucket, b.Bucket) })
	w := boltfile.NewCounter()
	err := x.guarded(func() (err error) {
		x.buckets, err = x.trees(w, false, goOn)
		return err
	})
	x.pages = w.Pages()
	return x, err
}

// Size is the number of bytes that WriteTo writes.
func (x *Export) Size() int64 { return int64(x.pages) * boltfile.WriterPageSize }

// WriteTo writes the file. Its error matches ErrDamaged if a row is damaged, and is that of w if w has failed.
func (x *Export) WriteTo(w io.Writer) (int64, error) {
	out := &sink{w: w}
	pages := boltfile.NewWriter(out)
	err := x.guarded(func() error {
		if err := pages.WriteHeader(x.pages, x.buckets); err != nil {
			return err
		}
		written, err := x.trees(pages, true, func() error { return nil })
		sameRoot := func(a, b boltfile.Bucket) bool { return a.Root == b.Root }
		if err == nil && (pages.Pages() != x.pages || !slices.EqualFunc(written, x.buckets, sameRoot)) {
			err = fmt.Errorf("rows changed while they were read: %d pages instead of %d: %w", pages.Pages(), x.pages, ErrDamaged)
		}
		return err
	})
	if out.err != nil {
		err = out.err
	}
	return int64(pages.Pages()) * boltfile.WriterPageSize, err
}

// rowsBetween is how many rows are read between two calls of goOn.
const rowsBetween = 1024

// trees writes all buckets and returns their root pages.
func (x *Export) trees(w *boltfile.Writer, verify bool, goOn func() error) (written []boltfile.Bucket, err error) {
	rows := 0
	var ended error
	for _, c := range x.content {
		t := w.NewBucket()
		if c.Rows != nil {
			err = c.Rows(x.pin.tx, verify, func(key, value []byte) error {
				if rows%rowsBetween == 0 {
					if ended = goOn(); ended != nil {
						return ended
					}
				}
				rows++
				return t.Add(key, value)
			})
		}
		if ended != nil {
			return nil, ended
		}
		if err != nil {
			return nil, fmt.Errorf("export bucket %s: %w", c.Bucket, err)
		}
		root, err := t.Finish()
		if err != nil {
			return nil, err
		}
		written = append(written, boltfile.Bucket{Name: c.Bucket, Root: root})
	}
	return written, nil
}

// guarded runs f, which reads the pinned state.
func (x *Export) guarded(f func() error) error {
	if x.pin.tx == nil {
		return errors.New("export of a state that was let go")
	}
	return guard(f)
}
