package apply

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/mvcc"
)

func (m *Machine) deleteRange(req *pb.DeleteRangeRequest, want bool) (Response, error) {
	w := m.kv.Begin()
	defer m.finish(w)
	resp, err := runDelete(w, &m.reads, req, want)
	if err != nil {
		return Response{}, fmt.Errorf("run delete: %w", err)
	}
	m.work.Deletes++
	return Response{DeleteRange: resp, Revision: w.Revision()}, nil
}

// runDelete deletes a range; there is nothing that could forbid it. It returns nil unless somebody wants the answer.
func runDelete(w *mvcc.WriteTxn, reads *responseReads, req *pb.DeleteRangeRequest, want bool) (*pb.DeleteRangeResponse, error) {
	if !want {
		w.DeleteRange(req.GetKey(), req.GetRangeEnd())
		return nil, nil
	}
	resp := &pb.DeleteRangeResponse{}
	if req.GetPrevKv() {
		previous := &pb.RangeRequest{Key: req.GetKey(), RangeEnd: req.GetRangeEnd()}
		if err := reads.read(w, previous, func(r *pb.RangeResponse) { resp.PrevKvs = r.Kvs }); err != nil {
			return nil, err
		}
	}
	resp.Deleted = int64(w.DeleteRange(req.GetKey(), req.GetRangeEnd()))
	resp.Header = &pb.ResponseHeader{Revision: w.Revision()}
	return resp, nil
}
