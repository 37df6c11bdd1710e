package apply

import (
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Range answers a range request from r. Header.Revision is r's current revision, whatever revision was read. The
// request's form (a key, known sort options) has been checked; options that are not known sort nothing.
func Range(r mvcc.Reader, req *pb.RangeRequest) (*pb.RangeResponse, error) {
	res, err := r.Range(req.GetKey(), req.GetRangeEnd(), rangeOptions(req))
	if err != nil {
		return nil, err
	}
	return &pb.RangeResponse{
		Header: &pb.ResponseHeader{Revision: r.Revision()},
		Kvs:    res.KVs,
		More:   res.More,
		Count:  int64(res.Count), // all keys in the range, regardless of the limit and the filters
	}, nil
}

// rangeOptions translates a request for the store.
func rangeOptions(req *pb.RangeRequest) mvcc.RangeOptions {
	o := mvcc.RangeOptions{
		Revision:  req.GetRevision(),
		Limit:     int(min(max(0, req.GetLimit()), math.MaxInt-1)),
		CountOnly: req.GetCountOnly(),
		KeysOnly:  req.GetKeysOnly(),
	}
	if filters(req) {
		o.Filter = &mvcc.Filter{Keep: func(kv *mvccpb.KeyValue) bool {
			return within(kv.ModRevision, req.GetMinModRevision(), req.GetMaxModRevision()) &&
				within(kv.CreateRevision, req.GetMinCreateRevision(), req.GetMaxCreateRevision())
		}}
	}
	o.SortBy, o.Descend = sortOrder(req)
	if req.GetSortOrder() == pb.RangeRequest_NONE && o.Limit > 0 && o.Filter == nil {
		// With a sort target but no order, etcd takes one pair more than the limit in key order and sorts only those.
		o.ScanLimit = o.Limit + 1
	}
	return o
}

func sortOrder(req *pb.RangeRequest) (by mvcc.SortField, descend bool) {
	order := req.GetSortOrder()
	if len(req.GetRangeEnd()) == 0 || order < pb.RangeRequest_NONE || order > pb.RangeRequest_DESCEND {
		return mvcc.ByKey, false
	}
	descend = order == pb.RangeRequest_DESCEND
	switch req.GetSortTarget() {
	case pb.RangeRequest_KEY:
		return mvcc.ByKey, descend
	case pb.RangeRequest_VERSION:
		return mvcc.ByVersion, descend
	case pb.RangeRequest_CREATE:
		return mvcc.ByCreateRevision, descend
	case pb.RangeRequest_MOD:
		return mvcc.ByModRevision, descend
	case pb.RangeRequest_VALUE:
		return mvcc.ByValue, descend
	}
	return mvcc.ByKey, false
}

func filters(req *pb.RangeRequest) bool {
	return req.GetMinModRevision() != 0 || req.GetMaxModRevision() != 0 ||
		req.GetMinCreateRevision() != 0 || req.GetMaxCreateRevision() != 0
}

// within reports whether a revision is within inclusive bounds. A bound of 0 is no bound.
func within(rev, low, high int64) bool {
	return (low == 0 || rev >= low) && (high == 0 || rev <= high)
}

// IsEncodable reports whether RangeEncoded can serve a range. It must return unfiltered pairs: either in ascending or descending key
// order, or all of them with their values, sorted by a revision or the version.
func IsEncodable(req *pb.RangeRequest) bool {
	if req.GetCountOnly() || filters(req) {
		return false
	}
	target := req.GetSortTarget()
	return target == pb.RangeRequest_KEY || target != pb.RangeRequest_VALUE && req.GetLimit() <= 0 && !req.GetKeysOnly()
}

// RangeEncoded answers an encodable range with pairs that are encoded already; see mvcc.View.RangeEncoded for place. The rest is
// what Range says.
func RangeEncoded(v *mvcc.View, req *pb.RangeRequest, place func(size int) []byte) (more bool, count int64, err error) {
	o := rangeOptions(req)
	n, err := v.RangeEncoded(req.GetKey(), req.GetRangeEnd(), o, place)
	return o.Limit > 0 && n > o.Limit, int64(n), err
}

// RangeSizes calls add with the encoded size of each pair that may be in the response to a range. It reads only the index. The
// response to an encodable range has exactly these pairs.
func RangeSizes(v *mvcc.View, req *pb.RangeRequest, add func(size int)) error {
	return v.RangeSizes(req.GetKey(), req.GetRangeEnd(), rangeOptions(req), add)
}
