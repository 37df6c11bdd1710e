package backend

import (
	"errors"
	"fmt"
	"io"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// Pin holds one committed state while later commits go on. The pages that it needs are not reused meanwhile, so the
// file grows under writes: a Pin must be closed soon. One goroutine uses it at a time.
type Pin struct {
	db   *DB
	h    *handle
	tx   *bbolt.Tx
	head []byte // the first pages of a copy, once they are wanted
}

// Pin holds the state as of the last Commit.
func (d *DB) Pin() (*Pin, error) {
	h := d.acquire()
	tx, err := h.begin(false)
	if err != nil {
		d.release(h)
		return nil, fmt.Errorf("pin state: %w", classify(err))
	}
	return &Pin{db: d, h: h, tx: tx}, nil
}

// Size is the number of bytes that WriteTo writes.
func (p *Pin) Size() int64 { return p.tx.Size() }

// WriteTo writes a copy of the pinned state, in the format that Stage reads, and returns its size.
func (p *Pin) WriteTo(w io.Writer) (int64, error) {
	var n int64
	sink := &sink{w: w}
	err := guard(func() (err error) {
		n, err = p.tx.WriteTo(sink)
		return err
	})
	switch {
	case sink.err != nil:
		return n, fmt.Errorf("write copy of state: %w", sink.err)
	case err != nil && !errors.Is(err, ErrDamaged):
		return n, fmt.Errorf("read state for a copy: %w: %w", ErrDamaged, err) // a bad sector, the file cut short
	case err != nil:
		return n, fmt.Errorf("read state for a copy: %w", err)
	}
	return n, nil
}

// ReadAt reads what WriteTo would write, without a copy. Pages that are not in use may be others each time.
func (p *Pin) ReadAt(b []byte, off int64) (n int, err error) {
	if p.tx == nil {
		return 0, fmt.Errorf("read a state that was let go: %w", ErrClosed)
	}
	if p.head == nil {
		if err := p.readHead(); err != nil {
			return 0, err
		}
	}
	if off < int64(len(p.head)) {
		n = copy(b, p.head[off:])
	}
	rest := b[n:min(int64(len(b)), max(p.Size()-off, 0))]
	read, err := p.h.file.ReadAt(rest, off+int64(n))
	if read < len(rest) {
		return n + read, fmt.Errorf("read state for a copy: %w: %w", ErrDamaged, err)
	}
	if n += read; n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// readHead has bbolt make the meta pages, which tell where the others begin. They come first, and no more of the copy is wanted.
func (p *Pin) readHead() error {
	head := &prefix{most: boltfile.MetaPages * p.h.pageSize}
	if _, err := p.WriteTo(head); !errors.Is(err, errEnough) {
		return fmt.Errorf("read meta pages of state: %w", errors.Join(err, ErrDamaged))
	}
	p.head = head.b
	return nil
}

// prefix takes the first bytes of what is written to it.
type prefix struct {
	b    []byte
	most int
}

var errEnough = errors.New("that is enough")

func (f *prefix) Write(p []byte) (int, error) {
	n := min(len(p), f.most-len(f.b))
	f.b = append(f.b, p[:n]...)
	if n < len(p) {
		return n, errEnough
	}
	return n, nil
}

// Close lets the state go. A second call does nothing.
func (p *Pin) Close() {
	if p.tx != nil {
		p.h.end(p.tx)
		p.db.release(p.h)
		p.tx = nil
	}
}

// sink tells the errors of the target of a copy from those of its source.
type sink struct {
	w   io.Writer
	err error
}

func (s *sink) Write(p []byte) (int, error) {
	n, err := s.w.Write(p)
	if err != nil {
		s.err = err
	}
	return n, err
}
