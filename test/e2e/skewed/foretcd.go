package skewed

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// ForEtcd returns the history with an empty transaction in place of each one that may crash etcd; see test/e2e/differential/decisions.go.
func (h History) ForEtcd() History {
	h.bursts = slices.Clone(h.bursts)
	for i, b := range h.bursts {
		h.bursts[i].request = func(n int) proto.Message {
			request := b.request(n)
			if txn, ok := request.(*pb.TxnRequest); ok && hasOperation(txn, deletesFromKey) && hasOperation(txn, inheritsFromKey) {
				return &pb.TxnRequest{}
			}
			return request
		}
	}
	return h
}

func deletesFromKey(op *pb.RequestOp) bool {
	return string(op.GetRequestDeleteRange().GetRangeEnd()) == "\x00"
}

func inheritsFromKey(op *pb.RequestOp) bool {
	return op.GetRequestPut().GetIgnoreValue() || op.GetRequestPut().GetIgnoreLease()
}

func hasOperation(txn *pb.TxnRequest, matches func(*pb.RequestOp) bool) bool {
	return slices.ContainsFunc(slices.Concat(txn.GetSuccess(), txn.GetFailure()), func(op *pb.RequestOp) bool {
		return matches(op) || hasOperation(op.GetRequestTxn(), matches)
	})
}
