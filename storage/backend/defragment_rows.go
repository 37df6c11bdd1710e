package backend

import (
	"bytes"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"
)

// rowCost is added to the size of each row in a step's budget, which bounds the CPU time of a step with small rows.
const rowCost = 128

// ErrBadCopy says that a defragmented copy differs from the original when it is read back.
var ErrBadCopy = errors.New("this machine's disk or memory is faulty")

// pass visits the rows of a file in steps, each in a transaction of its own. It ends each bucket at the key that was the last when the pass
// began, so it ends even if rows are appended faster than it advances.
type pass struct {
	spans []keySpan // what is left
	// The blocks of the original and of the copy that were read ahead. A pass requests each block once.
	originalBlocks, copyBlocks []bool
}

// keySpan is the keys of a bucket from next to last, both inclusive.
type keySpan struct{ bucket, next, last []byte }

func (s *keySpan) contains(key []byte) bool { return key != nil && bytes.Compare(key, s.last) <= 0 }

// advance moves next to the smallest key after key.
func (s *keySpan) advance(key []byte) error {
	if bytes.Compare(key, s.next) < 0 {
		return fmt.Errorf("key %x is out of order in bucket %s: %w", key, s.bucket, ErrDamaged)
	}
	s.next = append(append(s.next[:0], key...), 0)
	return nil
}

// newPass covers all buckets of a file, including those that this build does not know.
func newPass(h *handle) (p pass, err error) {
	err = h.read(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			if b == nil {
				return missingBucket(name)
			}
			last, _ := b.Cursor().Last()
			p.spans = append(p.spans, keySpan{bucket: bytes.Clone(name), last: bytes.Clone(last)})
			return nil
		})
	})
	return p, err
}

func (p *pass) done() bool { return len(p.spans) == 0 }

// copyRows copies the next rows, up to about budget bytes, in one transaction. It returns their size.
func (p *pass) copyRows(original, to *handle, budget int) (int, error) {
	var b Batch
	err := original.read(func(tx *bbolt.Tx) error {
		for !p.done() && budget > 0 {
			s := &p.spans[0]
			rows := original.resumeScan(tx, s.bucket, &p.originalBlocks)
			k, v := rows.Seek(s.next)
			for ; s.contains(k) && budget > 0; k, v = rows.Next() {
				if err := s.advance(k); err != nil {
					return err
				}
				b.Put(s.bucket, k, v)
				budget -= len(k) + len(v) + rowCost
			}
			if !s.contains(k) {
				p.spans = p.spans[1:]
			}
		}
		return to.update(b.apply) // inside the read transaction, because the batch points into its mapping
	})
	return b.Bytes(), err
}

// compareRows compares the next rows of both files, up to about budget bytes.
func (p *pass) compareRows(original, copied *handle, budget int) error {
	return original.read(func(want *bbolt.Tx) error {
		return copied.read(func(got *bbolt.Tx) error {
			for !p.done() && budget > 0 {
				s := &p.spans[0]
				if got.Bucket(s.bucket) == nil {
					return s.differs()
				}
				used, finished, err := s.compare(original.resumeScan(want, s.bucket, &p.originalBlocks),
					copied.resumeScan(got, s.bucket, &p.copyBlocks), budget)
				if err != nil {
					return err
				}
				if budget -= used; finished {
					p.spans = p.spans[1:]
				}
			}
			return nil
		})
	})
}

// compare also compares the first row after the span, which finds a surplus row at the end of the copy.
func (s *keySpan) compare(want, got *Scan, budget int) (used int, finished bool, err error) {
	k, v := want.Seek(s.next)
	l, w := got.Seek(s.next)
	for used < budget {
		if !bytes.Equal(k, l) || !bytes.Equal(v, w) {
			return used, false, s.differs()
		}
		if !s.contains(k) {
			return used, true, nil
		}
		if err := s.advance(k); err != nil {
			return used, false, err
		}
		used += len(k) + len(v) + rowCost
		k, v = want.Next()
		l, w = got.Next()
	}
	return used, false, nil
}

func (s *keySpan) differs() error {
	return fmt.Errorf("the copy differs from the original in bucket %s: %w", s.bucket, ErrBadCopy)
}
