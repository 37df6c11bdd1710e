package mvcc

import (
	"unsafe"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// KeyUsage is the space that one key takes, in the units of [View.LiveBytes].
type KeyUsage struct {
	// Key refers to the memory of the view.
	Key string
	// Current is the size of the key's current revision, or 0 if the key is deleted.
	Current int64
	// History is the size of its older revisions and tombstones that have not been compacted.
	History int64
	// Revisions counts the rows behind both sizes.
	Revisions int64
	// Version is the number of puts since the key was created, or 0 if the key is deleted.
	Version int64
}

// Usage calls f in key order for every key of a range that takes space. It reads only the index. end is as in a range request, but must not
// be empty.
//
// The index does not link a tombstone to its key once the key is put again. Usage infers it from the revision that it superseded, so it
// misses a tombstone that is at the compact revision, or at the same revision as the put. Apart from those, the sizes of all keys add up
// to LiveBytes.
func (v *View) Usage(key, end []byte, f func(KeyUsage)) (err error) {
	v.index.ascend(newSpan(key, end), func(e entry) bool {
		var u KeyUsage
		if u, err = v.usageOf(e); err == nil && u.Revisions > 0 {
			f(u)
		}
		return err == nil
	})
	return err
}

// UsageCost bounds the work of Usage. It assumes that all old revisions of the store belong to the range.
func (v *View) UsageCost(key, end []byte) Cost {
	s := newSpan(key, end)
	live, dead := v.index.live.interval(s), v.index.dead.interval(s)
	return Cost{Keys: live.len() + dead.len() + int(v.index.past.pushed-v.index.past.taken)}
}

func (v *View) usageOf(e entry) (KeyUsage, error) {
	u, newest := KeyUsage{Key: e.key, Version: e.it.version}, e.it.newest
	switch {
	case !newest.tombstone():
		u.Current, u.Revisions = int64(newest.bytes()), 1
	case newest.main >= v.compact:
		u.History, u.Revisions = int64(newest.bytes()), 1
	}
	next := newest.main
	for number := e.it.older; ; {
		p := v.index.past.get(number)
		if p == nil || p.at <= v.compact {
			break
		}
		u.History += int64(p.bytes())
		u.Revisions++
		if p.at < next { // the key was deleted in between
			tombstone := Event{Delete: true, KV: &mvccpb.KeyValue{Key: unsafe.Slice(unsafe.StringData(e.key), len(e.key))}}
			u.History += int64(tombstone.rowBytes())
			u.Revisions++
		}
		if err := v.pacer.did(1, 0); err != nil {
			return u, err
		}
		if p.older == 0 {
			break
		}
		number, next = number-int64(p.older), p.main
	}
	return u, v.pacer.did(1, len(e.key))
}
