package apply

import (
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// The ranges of a write transaction, and the previous pairs of puts and deletes, do not affect the replicated state. Only the member
// that the client waits on reads them. Their size is not known until the entry is applied, so an Apply has a budget for them. A read
// beyond the budget takes a view of the store at its place in the transaction, and runs later, on the goroutine of its caller.

// keyReadBytes is the budget that one visited index entry uses.
const keyReadBytes = 256

var errOverBudget = errors.New("response reads exceed the budget of the apply")

// DeferReadsBeyond sets the budget of each Apply for reading the responses of writes, in bytes. The remaining reads are returned in
// [Response.Deferred]. The default is 0, which means no limit.
func (m *Machine) DeferReadsBeyond(bytes int) { m.reads.budget = bytes }

// responseReads runs or defers the reads for the responses of one Apply.
type responseReads struct {
	budget, spent int
	deferred      *DeferredReads // of the current command
}

// read passes the result of a range to fill, now or in [DeferredReads.Complete].
func (r *responseReads) read(w *mvcc.WriteTxn, req *pb.RangeRequest, fill func(*pb.RangeResponse)) error {
	resp, err := r.readWithinBudget(w, req)
	switch {
	case err == nil:
		fill(resp)
	case errors.Is(err, errOverBudget):
		if r.deferred == nil {
			r.deferred = &DeferredReads{}
		}
		r.deferred.reads = append(r.deferred.reads, deferredRead{w.View(), proto.CloneOf(req), fill})
	default:
		return err
	}
	return nil
}

func (r *responseReads) readWithinBudget(w *mvcc.WriteTxn, req *pb.RangeRequest) (*pb.RangeResponse, error) {
	switch {
	case r.budget <= 0:
		return Range(w, req)
	case r.spent+keyReadBytes > r.budget:
		return nil, errOverBudget
	}
	before, reader := r.spent, mvcc.Reader(w)
	if len(req.GetRangeEnd()) > 0 {
		reader = w.View().Paced(func(keys, bytes int) error {
			if r.spent += keys*keyReadBytes + bytes; r.spent > r.budget {
				return errOverBudget
			}
			return nil
		})
	}
	resp, err := Range(reader, req)
	size := 0 // a read of less than a slice never pauses
	for _, kv := range resp.GetKvs() {
		size += keyReadBytes + len(kv.Key) + len(kv.Value)
	}
	r.spent = max(r.spent, before+size)
	return resp, err
}

// take returns the deferred reads of the command that has just run, or nil.
func (r *responseReads) take() *DeferredReads {
	d := r.deferred
	r.deferred = nil
	return d
}

// DeferredReads are the reads that the response of a write still lacks. They belong to one goroutine, which may be any.
type DeferredReads struct{ reads []deferredRead }

type deferredRead struct {
	view *mvcc.View
	req  *pb.RangeRequest
	fill func(*pb.RangeResponse)
}

// Size bounds what Complete adds to the response.
func (d *DeferredReads) Size() (total mvcc.Size) {
	for _, r := range d.reads {
		size, _ := RangeSize(r.view, r.req) // only a paced view can fail
		total = total.Add(size)
	}
	return total
}

// Complete runs the reads and fills the response. It fails if the rows are corrupt, or if a compaction or a snapshot has removed them
// in the meantime. The write has taken effect regardless.
func (d *DeferredReads) Complete() error {
	for _, r := range d.reads {
		resp, err := Range(r.view, r.req)
		if err != nil {
			return err
		}
		r.fill(resp)
	}
	d.reads = nil
	return nil
}
