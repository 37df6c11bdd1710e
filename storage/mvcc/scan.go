package mvcc

import "go.etcd.io/etcd/api/v3/mvccpb"

// scanRows is the number of pairs that a scanner queues at most.
const scanRows = 512

// pair is a ref with the fields of its row.
type pair struct {
	ref
	created, version, lease int64
	// value is nil unless the scanner reads values. It is valid only during the call that receives the pair.
	value []byte
}

// indexed returns the pair, without its value, of a ref to a key's newest row.
func (f ref) indexed() pair {
	return pair{ref: f, created: f.newest.created, version: f.newest.version, lease: f.newest.lease}
}

// fill sets all fields of kv. It copies the key into the memory of kv.Key, and does not copy the value.
func (p *pair) fill(kv *mvccpb.KeyValue) {
	kv.Key, kv.Value = append(kv.Key[:0], p.key...), p.value
	kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease = p.created, p.main, p.version, p.lease
}

// appendTo appends the pair as a new message.
func (p *pair) appendTo(kvs []*mvccpb.KeyValue) []*mvccpb.KeyValue {
	kv := &mvccpb.KeyValue{}
	p.fill(kv)
	return append(kvs, kv)
}

// scanner turns a sequence of refs into pairs, in the same order and in constant memory. It takes the fields from the index or the
// overlay where it can, and reads the remaining rows from bbolt in slices.
type scanner struct {
	r      *reader
	values bool // whether pairs need their values
	yield  func(pair) error

	queue []ref     // begins with a row that is in cold
	cold  []coldRow // the queued rows that must be read from bbolt
	size  int       // of cold
	block []byte    // reused for every slice
}

// reads reports whether the index lacks something that a scan needs.
func (f ref) reads(values bool) bool { return values || f.newest == nil }

func (s *scanner) fromFile(f ref) bool { return f.reads(s.values) && f.main <= s.r.base }

// add yields the pair of f, at once or in a later call of add or flush.
func (s *scanner) add(f ref) error {
	if len(s.queue) == scanRows || s.fromFile(f) && s.size+f.bytes() > paceBytes {
		if err := s.flush(); err != nil {
			return err
		}
	}
	if s.fromFile(f) {
		s.cold = append(s.cold, coldRow{row: f.row, key: f.key})
		s.size += f.bytes()
	} else if len(s.queue) == 0 {
		return s.yieldFromMemory(f)
	}
	s.queue = append(s.queue, f)
	return nil
}

// flush yields the queued pairs. The queue is empty afterwards, also after an error.
func (s *scanner) flush() (err error) {
	queue, cold, size := s.queue, s.cold, s.size
	if len(queue) == 0 {
		return nil
	}
	s.queue, s.cold, s.size = queue[:0], cold[:0], 0
	if s.block, err = s.r.copyRows(s.block[:0], cold, size, s.values); err != nil {
		return err
	}
	var kv mvccpb.KeyValue
	for rest := s.block; len(queue) > 0 && err == nil; queue = queue[1:] {
		if f := queue[0]; !s.fromFile(f) {
			err = s.yieldFromMemory(f)
		} else {
			kv.Reset()
			if rest, err = cold[0].open(rest, &kv); err == nil {
				err = s.yieldRow(f, &kv)
			}
			cold = cold[1:]
		}
	}
	return err
}

func (s *scanner) yieldFromMemory(f ref) error {
	if f.reads(s.values) {
		return s.yieldRow(f, s.r.recent(f.row))
	}
	return s.yield(f.indexed())
}

func (s *scanner) yieldRow(f ref, kv *mvccpb.KeyValue) error {
	if err := s.r.pacer.did(0, f.bytes()); err != nil {
		return err
	}
	p := pair{ref: f, created: kv.CreateRevision, version: kv.Version, lease: kv.Lease}
	if s.values {
		p.value = kv.Value
	}
	return s.yield(p)
}
