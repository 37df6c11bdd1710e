package apply

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/lease"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// A transaction runs in three passes, each over the whole tree of nested transactions:
//
//	decide  all compares of all levels against the state before the transaction: they choose one branch per level
//	check   the operations of the chosen branches, against the same state; the first error rejects the whole
//	run     the operations in order; each sees what those before it wrote
//
// The first two write nothing and are the same on every replica, so the third cannot fail half way but by damage.

// branch is the part of a transaction that its compares chose.
type branch struct {
	succeeded bool
	ops       []*pb.RequestOp
	// nested has the branch of each transaction among ops, in order.
	nested []branch
}

func (m *Machine) txn(req *pb.TxnRequest, want bool) (Response, error) {
	w := m.kv.Begin()
	defer m.finish(w)
	b, err := decide(w, req)
	if err != nil {
		return Response{}, err
	}
	if err := check(w, m.leases.Set, &b); err != nil {
		return Response{}, err
	}
	resp, err := run(w, &m.reads, &b, want)
	if err != nil {
		return Response{}, fmt.Errorf("run checked transaction: %w", err)
	}
	m.work.transaction(&b)
	if want {
		resp.Header.Revision = w.Revision()
	}
	return Response{Txn: resp, Revision: w.Revision()}, nil
}

// Txn answers a transaction that only reads from r.
func Txn(r mvcc.Reader, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	if !TxnIsReadOnly(req) {
		return nil, ErrNotReadOnly
	}
	b, err := decide(r, req)
	if err != nil {
		return nil, err
	}
	if err := check(r, nil, &b); err != nil { // there is no put in it that could ask for a lease
		return nil, err
	}
	resp := newTxnResponse(&b)
	resp.Header.Revision = r.Revision()
	for i, op := range b.ops {
		result, err := Range(r, op.GetRequestRange())
		if err != nil {
			return nil, err
		}
		resp.Responses[i] = &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: result}}
	}
	return resp, nil
}

// newTxnResponse returns a response without the results of the operations. The caller fills the revision of the outermost
// transaction. Inner ones stay zero, as in etcd.
func newTxnResponse(b *branch) *pb.TxnResponse {
	return &pb.TxnResponse{Header: &pb.ResponseHeader{}, Succeeded: b.succeeded, Responses: make([]*pb.ResponseOp, len(b.ops))}
}

// decide evaluates the compares of req and of the transactions nested in the branch they choose. What is nested in the
// other branch is never looked at.
func decide(r mvcc.Reader, req *pb.TxnRequest) (branch, error) {
	succeeded, err := allHold(r, req.GetCompare())
	if err != nil {
		return branch{}, err
	}
	b := branch{succeeded: succeeded, ops: req.GetFailure()}
	if succeeded {
		b.ops = req.GetSuccess()
	}
	for _, op := range b.ops {
		t, ok := op.GetRequest().(*pb.RequestOp_RequestTxn)
		if !ok {
			continue
		}
		inner, err := decide(r, t.RequestTxn)
		if err != nil {
			return branch{}, err
		}
		b.nested = append(b.nested, inner)
	}
	return b, nil
}

func check(r mvcc.Reader, leases *lease.Set, b *branch) error {
	nested := b.nested
	for _, op := range b.ops {
		var err error
		switch o := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			err = checkRevision(r, o.RequestRange.GetRevision())
		case *pb.RequestOp_RequestPut:
			err = checkPut(r, leases, o.RequestPut)
		case *pb.RequestOp_RequestTxn:
			err = check(r, leases, &nested[0])
			nested = nested[1:]
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkRevision decides whether a range within a transaction may read at a revision. Unlike in a range of its own, a
// negative one does not mean the newest: it is compared with the compacted revision like any other.
func checkRevision(r mvcc.Reader, revision int64) error {
	switch {
	case revision == 0:
		return nil
	case revision > r.Revision():
		return mvcc.ErrFutureRevision
	case revision < r.CompactRevision():
		return mvcc.ErrCompacted
	}
	return nil
}

// run carries out a branch that check has let pass. Without want the ranges are skipped and the response is nil. An error
// means damage: what was written before it may not be kept.
func run(w *mvcc.WriteTxn, reads *responseReads, b *branch, want bool) (*pb.TxnResponse, error) {
	var resp *pb.TxnResponse
	if want {
		resp = newTxnResponse(b)
	}
	nested := b.nested
	for i, op := range b.ops {
		var answer *pb.ResponseOp
		if want {
			answer = &pb.ResponseOp{}
			resp.Responses[i] = answer
		}
		var err error
		switch o := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			err = runRangeOp(w, reads, o.RequestRange, answer)
		case *pb.RequestOp_RequestPut:
			err = runPutOp(w, reads, o.RequestPut, answer)
		case *pb.RequestOp_RequestDeleteRange:
			err = runDeleteOp(w, reads, o.RequestDeleteRange, answer)
		case *pb.RequestOp_RequestTxn:
			err = runTxnOp(w, reads, &nested[0], answer)
			nested = nested[1:]
		}
		if err != nil {
			return nil, err
		}
	}
	return resp, nil
}

// The operations fill answer, which is nil when nobody wants it.

func runRangeOp(w *mvcc.WriteTxn, reads *responseReads, req *pb.RangeRequest, answer *pb.ResponseOp) error {
	if answer == nil {
		return nil
	}
	return reads.read(w, req, func(resp *pb.RangeResponse) { answer.Response = &pb.ResponseOp_ResponseRange{ResponseRange: resp} })
}

func runPutOp(w *mvcc.WriteTxn, reads *responseReads, req *pb.PutRequest, answer *pb.ResponseOp) error {
	resp, err := runPut(w, reads, req, answer != nil)
	if answer != nil {
		answer.Response = &pb.ResponseOp_ResponsePut{ResponsePut: resp}
	}
	return err
}

func runDeleteOp(w *mvcc.WriteTxn, reads *responseReads, req *pb.DeleteRangeRequest, answer *pb.ResponseOp) error {
	resp, err := runDelete(w, reads, req, answer != nil)
	if answer != nil {
		answer.Response = &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: resp}
	}
	return err
}

func runTxnOp(w *mvcc.WriteTxn, reads *responseReads, b *branch, answer *pb.ResponseOp) error {
	resp, err := run(w, reads, b, answer != nil)
	if answer != nil {
		answer.Response = &pb.ResponseOp_ResponseTxn{ResponseTxn: resp}
	}
	return err
}
