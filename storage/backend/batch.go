package backend

import (
	"iter"
	"slices"

	"go.etcd.io/bbolt"
)

// keptOps is the largest capacity that Reset keeps.
const keptOps = 32 << 10

// Batch collects changes for one Commit. They are carried out in the order in which they were added. The zero value is
// ready to use.
type Batch struct {
	ops        []op
	len, bytes int
}

type op struct {
	bucket, key, value []byte
	delete             bool
	rows               iter.Seq2[[]byte, []byte] // in place of key and value
}

// Put sets a key. The slices are kept, not copied: they must not change until the batch was committed or reset.
func (b *Batch) Put(bucket, key, value []byte) {
	b.ops = append(b.ops, op{bucket: bucket, key: key, value: value})
	b.len++
	b.bytes += len(key) + len(value)
}

// PutAll is Put for n keys and values, of the given total size, that take no memory in the batch. Each commit of the batch iterates over
// rows, which may reuse the memory of the keys. The values are kept as in Put.
func (b *Batch) PutAll(bucket []byte, rows iter.Seq2[[]byte, []byte], n, bytes int) {
	b.ops = append(b.ops, op{bucket: bucket, rows: rows})
	b.len += n
	b.bytes += bytes
}

// Delete removes a key; a missing one is fine. The slices are kept as in Put.
func (b *Batch) Delete(bucket, key []byte) {
	b.ops = append(b.ops, op{bucket: bucket, key: key, delete: true})
	b.len++
	b.bytes += len(key)
}

// Grow makes room for n more changes.
func (b *Batch) Grow(n int) { b.ops = slices.Grow(b.ops, n) }

// Len is the number of changes.
func (b *Batch) Len() int { return b.len }

// Bytes is the size of all keys and values in the batch.
func (b *Batch) Bytes() int { return b.bytes }

// Savepoint is a position in a batch.
type Savepoint struct{ ops, len, bytes int }

// Savepoint returns the end of the batch.
func (b *Batch) Savepoint() Savepoint { return Savepoint{len(b.ops), b.len, b.bytes} }

// RollbackTo drops the changes that were added after a savepoint.
func (b *Batch) RollbackTo(s Savepoint) {
	clear(b.ops[s.ops:])
	b.ops, b.len, b.bytes = b.ops[:s.ops], s.len, s.bytes
}

// Reset empties the batch. It keeps the memory for the next one, unless the batch was unusually large.
func (b *Batch) Reset() {
	ops := b.ops
	*b = Batch{}
	if cap(ops) <= keptOps {
		clear(ops) // let go of the caller's slices
		b.ops = ops[:0]
	}
}

// apply carries the changes out in a transaction. Consecutive changes of one bucket share its handle, which saves a
// search each.
func (b *Batch) apply(tx *bbolt.Tx) error {
	var bucket *bbolt.Bucket
	var name []byte
	for i := range b.ops {
		o := &b.ops[i]
		if bucket == nil || string(name) != string(o.bucket) {
			name = o.bucket
			if bucket = tx.Bucket(name); bucket == nil {
				return missingBucket(name)
			}
			if string(name) == string(Key) {
				bucket.FillPercent = keyFillPercent
			}
		}
		if err := o.apply(bucket); err != nil {
			return err
		}
	}
	return nil
}

func (o *op) apply(bucket *bbolt.Bucket) error {
	switch {
	case o.delete:
		return bucket.Delete(o.key)
	case o.rows != nil:
		return putAll(bucket, o.rows)
	}
	return bucket.Put(o.key, o.value)
}

func putAll(bucket *bbolt.Bucket, rows iter.Seq2[[]byte, []byte]) error {
	for key, value := range rows {
		if err := bucket.Put(key, value); err != nil {
			return err
		}
	}
	return nil
}
