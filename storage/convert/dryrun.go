package convert

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/lease"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// DryRun is a restore that writes nothing. What it takes, [Source.Found] takes too, and what it refuses is refused there; only authentication
// is left to the options of a restore. It reads the file once, without mapping it, and holds some 50 bytes for each key.
//
// It does not know leases that keys of the file belong to and the file has lost. A restore makes them. Chains do not count on that: each grants
// all leases that its changes need.
type DryRun struct {
	keys    mvcc.Succession
	leases  map[int64]bool // false if the latest record says that the lease has ended
	version string         // of the etcd whose format the file has

	hasKeys, hasMeta bool // the buckets that every snapshot has
}

// Check verifies a file of that size, and then tries it. The disk is read once.
func Check(file io.ReaderAt, size int64) (*DryRun, error) {
	if _, err := extent(file, size); err != nil {
		return nil, err
	}
	_, unverified, err := verify(file, size, func(int) {})
	if err = cmp.Or(err, unverified); err != nil {
		return nil, err
	}
	return Try(file, nil)
}

// Try tries a file whose SHA-256 is right. together runs functions at the same time; without it, they run one after the other.
func Try(file io.ReaderAt, together func(...func())) (*DryRun, error) {
	d := DryRun{keys: mvcc.Succession{Together: together}}
	return &d, d.read(file, d.enter)
}

func (d *DryRun) read(file io.ReaderAt, enter func(bucket []byte) backend.Row) error {
	d.leases = map[int64]bool{}
	err := backend.ReadRows(file, enter)
	if err == nil {
		err = d.keys.Settle()
	}
	if err != nil {
		return ofFile(err)
	}
	if !d.hasKeys || !d.hasMeta {
		return errNoKeys
	}
	_, err = Revisions{}.after(d.Revision())
	return err
}

// enter returns what takes the rows of a bucket.
func (d *DryRun) enter(bucket []byte) backend.Row {
	switch {
	case bytes.Equal(bucket, backend.Key):
		d.hasKeys = true
		return d.keys.Row
	case bytes.Equal(bucket, backend.Lease):
		return func(key, value []byte) error {
			l, err := lease.ImportRecord(key, value)
			d.leases[l.ID] = true
			return err
		}
	case bytes.Equal(bucket, backend.Meta):
		d.hasMeta = true
		return func(key, value []byte) error {
			if bytes.Equal(key, storageVersionKey) {
				d.version = string(value)
			}
			return d.keys.Meta(key, value)
		}
	}
	return func(_, _ []byte) error { return nil } // the pages have to be sound all the same
}

// Revision is the newest of the file, and of what was repeated.
func (d *DryRun) Revision() int64 { return d.keys.Revision() }

// Keys is the number of keys that exist then.
func (d *DryRun) Keys() int { return d.keys.Keys() }

// Leases returns the IDs of the leases that are not known to have ended then, in order.
func (d *DryRun) Leases() []int64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.leases)), func(id int64) bool { return !d.leases[id] })
}

// Known returns an error if the file has the format of a later etcd, which this build does not restore.
func (d *DryRun) Known() error { return knownVersion(d.version) }

// Repeat takes the next record after the snapshot, as a restore does.
func (d *DryRun) Repeat(r chain.Record) error {
	if r.Lease != nil {
		if _, err := recordedLease(r); err != nil {
			return err
		}
		d.leases[r.Lease.GetID()] = !r.GuessedTTL
		return nil
	}
	if last := d.Revision(); r.Number() != last+1 {
		return fmt.Errorf("revision %d comes after %d", r.Number(), last)
	}
	for _, e := range r.Revision.GetEvents() {
		if id := e.GetKv().GetLease(); id != 0 {
			if _, known := d.leases[id]; !known {
				return fmt.Errorf("key %q of revision %d has lease %x, which does not exist", e.GetKv().GetKey(), r.Number(), id)
			}
		}
		if err := d.keys.Change(r.Number(), e); err != nil {
			return err
		}
	}
	return nil
}
