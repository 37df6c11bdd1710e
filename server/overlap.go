package server

import (
	"github.com/tidwall/btree/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// All changes of a transaction happen at one revision, so no key may change twice in it. A transaction in which one
// could is refused, whichever way its compares would go. As in etcd, three things do pass:
//
//   - the same key in both branches of one nested transaction, of which only one runs;
//   - deletes that overlap, and a delete in a nested transaction after (not before) the put in an earlier one: the
//     key is then changed twice, in that order;
//   - a put next to "delete everything from this key on", which the check takes for an empty interval.

// footprint is what a list of operations may change, nested ones included.
type footprint struct {
	puts    map[string]struct{}
	deletes spanSet
}

// span is the half-open interval [from, to).
type span struct{ from, to string }

// overlapping reports whether ops may change a key twice.
func overlapping(ops []*pb.RequestOp) bool {
	if len(ops) < 2 && (len(ops) == 0 || ops[0].GetRequestTxn() == nil) {
		return false // nearly every transaction there is
	}
	_, ok := footprintOf(ops)
	return !ok
}

// footprintOf returns what ops may change; ok is false when they may change a key twice.
func footprintOf(ops []*pb.RequestOp) (f footprint, ok bool) {
	for _, op := range ops {
		if d := op.GetRequestDeleteRange(); d != nil {
			f.deletes.add(deleted(d))
		}
	}

	f.puts = make(map[string]struct{}, len(ops))
	for _, op := range ops {
		if t := op.GetRequestTxn(); t != nil && !f.absorb(t) {
			return f, false
		}
	}
	for _, op := range ops {
		p := op.GetRequestPut()
		if p == nil {
			continue
		}
		if f.touches(string(p.Key)) {
			return f, false
		}
		f.puts[string(p.Key)] = struct{}{}
	}
	return f, true
}

// absorb adds a nested transaction; false means that it collides with what is there, or within itself.
func (f *footprint) absorb(t *pb.TxnRequest) bool {
	success, ok := footprintOf(t.Success)
	if !ok {
		return false
	}
	failure, ok := footprintOf(t.Failure)
	if !ok {
		return false
	}
	for _, branch := range []footprint{success, failure} {
		for key := range branch.puts {
			if f.touches(key) {
				return false
			}
		}
	}
	for _, branch := range []footprint{success, failure} {
		for key := range branch.puts {
			f.puts[key] = struct{}{}
		}
		for from, to := range branch.deletes.ends.All() {
			f.deletes.add(span{from, to})
		}
	}
	return true
}

// touches reports whether key is put or deleted.
func (f *footprint) touches(key string) bool {
	if _, put := f.puts[key]; put {
		return true
	}
	s, ok := f.deletes.last(key)
	return ok && key < s.to
}

func deleted(d *pb.DeleteRangeRequest) span {
	if len(d.RangeEnd) == 0 {
		return span{string(d.Key), string(d.Key) + "\x00"}
	}
	return span{string(d.Key), string(d.RangeEnd)}
}

// spanSet is a union of spans, stored as disjoint spans in a B-tree. Adding a span takes amortized O(log n) steps.
type spanSet struct {
	ends btree.Map[string, string] // by start
}

// last returns the last span that starts at or before key. No other span can contain key.
func (set *spanSet) last(key string) (s span, ok bool) {
	for from, to := range set.ends.Descend(key) {
		return span{from, to}, true
	}
	return span{}, false
}

// add merges s with the spans that it meets. It ignores empty spans, "from this key on" among them.
func (set *spanSet) add(s span) {
	if s.from >= s.to {
		return
	}
	for other, ok := set.last(s.to); ok && other.to >= s.from; other, ok = set.last(s.to) {
		set.ends.Delete(other.from)
		s = span{min(s.from, other.from), max(s.to, other.to)}
	}
	set.ends.Set(s.from, s.to)
}
