package backend

import (
	"bytes"
	"slices"

	"go.etcd.io/bbolt"
)

// Uncommitted is an immutable copy of a batch. It shows a state file as it would be after the commit. The zero value has no changes.
type Uncommitted struct {
	buckets map[string][]change // sorted, with one change for each key
}

type change struct {
	key, value []byte
	delete     bool
}

// Cursor reads a bucket in order, like a bbolt.Cursor or a [Scan].
type Cursor interface {
	First() (key, value []byte)
	Next() (key, value []byte)
}

// Uncommitted copies the changes of the batch.
func (b *Batch) Uncommitted() Uncommitted {
	u := Uncommitted{buckets: map[string][]change{}}
	for _, bucket := range buckets {
		changes := b.changesOf(bucket)
		slices.Reverse(changes) // so that the last change of each key is kept
		slices.SortStableFunc(changes, func(a, b change) int { return bytes.Compare(a.key, b.key) })
		u.buckets[string(bucket)] = slices.CompactFunc(changes, func(a, b change) bool { return bytes.Equal(a.key, b.key) })
	}
	return u
}

func (b *Batch) changesOf(bucket []byte) (changes []change) {
	for _, o := range b.ops {
		switch {
		case !bytes.Equal(o.bucket, bucket):
		case o.rows == nil:
			changes = append(changes, change{key: bytes.Clone(o.key), value: bytes.Clone(o.value), delete: o.delete})
		default:
			for key, value := range o.rows {
				changes = append(changes, change{key: bytes.Clone(key), value: bytes.Clone(value)})
			}
		}
	}
	return changes
}

// Get returns the value of a key, or nil.
func (u Uncommitted) Get(tx *bbolt.Tx, bucket, key []byte) []byte {
	changes := u.buckets[string(bucket)]
	if i, found := slices.BinarySearchFunc(changes, key, func(c change, key []byte) int { return bytes.Compare(c.key, key) }); found {
		return changes[i].value
	}
	return tx.Bucket(bucket).Get(key)
}

// ForEach merges the changes of a bucket with its committed rows, and visits the result in order.
func (u Uncommitted) ForEach(bucket []byte, committed Cursor, visit func(key, value []byte) error) error {
	key, value := committed.First()
	for _, c := range u.buckets[string(bucket)] {
		for ; key != nil && bytes.Compare(key, c.key) < 0; key, value = committed.Next() {
			if err := visit(key, value); err != nil {
				return err
			}
		}
		if bytes.Equal(key, c.key) {
			key, value = committed.Next()
		}
		if c.delete {
			continue
		}
		if err := visit(c.key, c.value); err != nil {
			return err
		}
	}
	for ; key != nil; key, value = committed.Next() {
		if err := visit(key, value); err != nil {
			return err
		}
	}
	return nil
}
