package kubeload

import (
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// object is what the API servers know about a key. It is guarded by Load.mu.
type object struct {
	stored
	version int // writes sent so far
	// uncertain means that a write failed and may have taken effect.
	uncertain bool
	// queue has the writes that are in flight. Only the first has been sent, because each needs the revision of its predecessor.
	queue []*write
	lease *eventLease
}

// stored is one version of a key. The zero value means that the key does not exist.
type stored struct {
	revision int64
	sum      uint32 // of the value
}

// write is a change in flight.
type write struct {
	change
	object *object
	due    time.Time // zero during Fill
}

// submit sends a change, or queues it behind earlier changes of the same object.
func (l *Load) submit(c change, due time.Time) {
	w := &write{change: c, due: due}
	l.mu.Lock()
	if !due.IsZero() && l.inFlight >= fillConcurrency+backlog*int(l.schedule.writesPerSecond()) {
		l.record(w, errBacklog)
		l.mu.Unlock()
		return
	}
	o := l.objects[c.name]
	if o == nil {
		o = &object{}
		l.objects[c.name] = o
		if c.kind == Event {
			o.lease = l.leaseFor(c.name)
		}
	}
	w.object, o.queue = o, append(o.queue, w)
	l.inFlight++
	ready := len(o.queue) == 1 && (o.lease == nil || o.lease.id != 0)
	l.mu.Unlock()
	if ready {
		l.send(w)
	}
}

// buffers holds the memory for one value and its request.
type buffers struct{ value, request []byte }

var bufferPool = sync.Pool{New: func() any { return new(buffers) }}

// send sends the transaction of an API server: if the mod revision is the expected one, put or delete the key, else read it.
func (l *Load) send(w *write) {
	l.mu.Lock()
	o := w.object
	o.version++
	before, version, lease := o.stored, o.version, int64(0)
	if o.lease != nil {
		lease = o.lease.id
	}
	l.mu.Unlock()

	b := bufferPool.Get().(*buffers)
	defer bufferPool.Put(b)
	key, op, sum := w.key(), &pb.RequestOp{}, uint32(0)
	if w.remove {
		op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}
	} else {
		b.value = appendValue(b.value[:0], w.name, version, l.profile.Incompressible)
		op.Request = &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: b.value, Lease: lease}}
		sum = checksum(b.value)
	}
	b.request = encode(b.request[:0], &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: before.revision}}},
		Success: []*pb.RequestOp{op},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}},
	})
	var response txnResponse
	l.servers[(w.id+version)%len(l.servers)].conns[w.kind].Call(txnMethod, b.request, &response, func(err error) {
		if next := l.complete(w, key, sum, &response, err); next != nil {
			l.send(next)
		}
	})
}

// complete handles the outcome of a transaction, and returns the write that the object needs to send next.
func (l *Load) complete(w *write, key []byte, sum uint32, response *txnResponse, err error) (next *write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := w.object
	switch {
	case err != nil:
		o.uncertain = true
	case !response.succeeded && o.uncertain: // the failed write took effect
		o.stored, o.uncertain = response.found, false
		return w
	case !response.succeeded:
		err = fmt.Errorf("the key has revision %d, but its last write was acknowledged at revision %d", response.found.revision, o.revision)
		o.stored = response.found
	case w.remove && o.revision == 0: // the key was never created, so the store has not changed
		o.uncertain = false
	default:
		l.history.acknowledge(response.revision, digest(key, w.remove, sum, o.sum))
		l.revision[w.kind] = max(l.revision[w.kind], response.revision)
		o.stored, o.uncertain = stored{response.revision, sum}, false
	}
	if w.remove && err == nil {
		delete(l.objects, w.name)
	}
	l.record(w, err)
	l.inFlight--
	l.changed.Broadcast()
	if o.queue = o.queue[1:]; len(o.queue) > 0 {
		return o.queue[0]
	}
	o.queue = nil
	return nil
}

// record notes the outcome of a write. The caller holds l.mu.
func (l *Load) record(w *write, err error) {
	if err != nil {
		l.fail(fmt.Errorf("write %s: %w", w.key(), err))
	}
	if !w.due.IsZero() {
		l.samples = append(l.samples, sample{due: w.due.Sub(epoch), latency: time.Since(w.due), kind: w.kind, failed: err != nil})
	}
}
