package apply

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/lease"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Export is the state after one entry, to be written as a file of etcd's, which etcd's tools restore. It keeps the state file from
// reusing its pages, so it must be closed soon. One goroutine uses it at a time.
type Export struct {
	// Index and Revision are those of the state.
	Index    uint64
	Revision int64

	pin     *backend.Pin
	content []backend.Content
	file    *backend.Export // once it is counted
}

// Export returns the state that the flush has brought to the file. The file must not have been written since.
func (f *Flush) Export() (*Export, error) { return f.export(backend.Uncommitted{}) }

// ExportUnflushed returns the applied state without writing, for a disk that is full. The export keeps a copy of the changes that the file
// lacks. No flush may be under way.
func (m *Machine) ExportUnflushed() (*Export, error) {
	f, err := m.Seal()
	if err != nil {
		return nil, err
	}
	if f.batch == nil {
		return f.Export()
	}
	f.rows.LimitRemovals(0)
	f.rows.AddTo(f.batch)
	changes := f.batch.Uncommitted()
	f.ShortOfSpace = true
	_ = m.Flushed(f, env.ErrNoSpace) // returns that error, and leaves the changes to the next flush
	return f.export(changes)
}

func (f *Flush) export(changes backend.Uncommitted) (*Export, error) {
	pin, err := f.db.Pin()
	if err != nil {
		return nil, err
	}
	return &Export{Index: f.Index, Revision: f.view.KV.Revision(), pin: pin, content: f.content(changes)}, nil
}

// Mapping returns the memory map of the pinned file. Any goroutine may call it.
func (x *Export) Mapping() backend.Mapping { return x.pin.Mapping() }

// content lists the buckets of etcd. Of ours it leaves out all that etcd does not know. Some are empty: etcd fills `members`,
// `members_removed` and `cluster` when it restores the file, and an alarm of this cluster would lock the next one. There is no
// `storageVersion` in `meta`: without it etcd 3.4 to 3.7 start with the file.
func (f *Flush) content(changes backend.Uncommitted) []backend.Content {
	leases, compact, users := f.leases, f.view.KV.CompactRevision(), f.view.Auth.Summary()
	index, term := f.Index, f.Term
	keys := mvcc.NewExport(f.view.KV)
	keys.Uncommitted = changes
	if f.rows != nil {
		keys.Postponed = f.rows.Postponed()
	}
	content := []backend.Content{
		{Bucket: backend.Key, Rows: keys.Rows},
		{Bucket: backend.Lease, Rows: func(tx *bbolt.Tx, _ bool, add func(key, value []byte) error) error {
			count, err := lease.Export(tx, changes, add)
			if err == nil && count != leases {
				err = fmt.Errorf("%d leases instead of %d: %w", count, leases, backend.ErrDamaged)
			}
			return err
		}},
		{Bucket: backend.Meta, Rows: func(_ *bbolt.Tx, _ bool, add func(key, value []byte) error) error {
			if err := add(keyIndex, binary.BigEndian.AppendUint64(nil, index)); err != nil {
				return err
			}
			if err := mvcc.ExportMeta(compact, add); err != nil {
				return err
			}
			return add(keyTerm, binary.BigEndian.AppendUint64(nil, term))
		}},
		{Bucket: backend.Alarm}, {Bucket: backend.Cluster}, {Bucket: backend.Members}, {Bucket: backend.MembersRemoved},
	}
	for _, bucket := range auth.Buckets {
		content = append(content, backend.Content{Bucket: bucket, Rows: func(tx *bbolt.Tx, _ bool, add func(key, value []byte) error) error {
			return auth.Export(tx, changes, bucket, users, add)
		}})
	}
	return content
}

// OmitKeys leaves the keys and leases out of the file. It must be called before Count.
func (x *Export) OmitKeys() {
	for i, c := range x.content {
		if bytes.Equal(c.Bucket, backend.Key) || bytes.Equal(c.Bucket, backend.Lease) {
			x.content[i].Rows = nil
		}
	}
}

// Count goes over the state once and returns the size of the file. goOn is called every now and then, and its error ends the work.
func (x *Export) Count(goOn func() error) (size int64, err error) {
	if x.file, err = x.pin.Export(x.content, goOn); err != nil {
		return 0, fmt.Errorf("count pages: %w", err)
	}
	return x.file.Size(), nil
}

// WriteTo writes the file, after Count. Every row is verified before it is written: the error matches backend.ErrDamaged if one is
// damaged, and then the file has no end. It is that of w if w has failed.
func (x *Export) WriteTo(w io.Writer) (int64, error) { return x.file.WriteTo(w) }

// Close lets the state go. A second call does nothing.
func (x *Export) Close() { x.pin.Close() }
