package load

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// receiptsPerPage bounds one response of ReadReceipts.
const receiptsPerPage = 5000

// perform sends a request, and records which member has responded. A write updates the receipt with the given number, if the load has any.
func (l *Load) perform(ctx context.Context, t Target, op *history.Op, receipt int, options ...grpc.CallOption) (err error) {
	var header *pb.ResponseHeader
	if l.cfg.Receipts != "" && op.Kind.Writes() {
		op.Receipt = receipt
		header, err = transact(ctx, t.Client, op, withReceipt(op, l.cfg.Receipts), options...)
	} else {
		header, err = do(ctx, t.Client, op, options...)
	}
	if err == nil {
		op.Member, op.Revision, op.Term = l.Responder(t.Name, header), header.Revision, header.RaftTerm
	}
	return err
}

// withReceipt returns a transaction that updates the write's receipt if and only if the write changes its key.
func withReceipt(op *history.Op, prefix string) *pb.TxnRequest {
	key, txn := []byte(op.Key), &pb.TxnRequest{}
	switch op.Kind {
	case history.Swap:
		txn = swap(op)
	case history.Delete:
		txn.Compare = []*pb.Compare{{Key: key, Target: pb.Compare_VERSION, Result: pb.Compare_GREATER, TargetUnion: &pb.Compare_Version{}}}
		txn.Success = []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}}}
	default:
		txn.Success = []*pb.RequestOp{putOp(op.Key, op.Value, op.Lease)}
	}
	txn.Success = append(txn.Success, putOp(prefix+strconv.Itoa(op.Receipt), strconv.Itoa(op.ID), 0))
	return txn
}

func putOp(key, value string, lease int64) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease}}}
}

// ReadReceipts returns the receipts under a prefix. It reads only the current state.
func ReadReceipts(ctx context.Context, kv clientv3.KV, prefix string) (map[int]history.Receipt, error) {
	receipts := map[int]history.Receipt{}
	for from := prefix; ; {
		page, err := kv.Get(ctx, from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)), clientv3.WithLimit(receiptsPerPage))
		if err != nil {
			return nil, err
		}
		for _, pair := range page.Kvs {
			number, keyErr := strconv.Atoi(strings.TrimPrefix(string(pair.Key), prefix))
			last, valueErr := strconv.Atoi(string(pair.Value))
			if keyErr != nil || valueErr != nil {
				return nil, fmt.Errorf("another client has written the key %q", pair.Key)
			}
			receipts[number], from = history.Receipt{Writes: int(pair.Version), Last: last}, string(pair.Key)+"\x00"
		}
		if !page.More {
			return receipts, nil
		}
	}
}
