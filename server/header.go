package server

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
)

// header says who answers. Every response carries it.
type header struct {
	clusterID, memberID uint64
	node                node
}

// fill completes h, or a new header when h is nil. A revision of 0 becomes the store's current one.
func (r *header) fill(h *pb.ResponseHeader) *pb.ResponseHeader {
	h = r.identify(h)
	if h.Revision == 0 {
		if v := r.node.View(); v != nil {
			h.Revision = v.KV.Revision()
		}
	}
	return h
}

// identify fills everything but the revision.
func (r *header) identify(h *pb.ResponseHeader) *pb.ResponseHeader {
	if h == nil {
		h = &pb.ResponseHeader{}
	}
	h.ClusterId, h.MemberId = r.clusterID, r.memberID
	h.RaftTerm = r.node.Status().Term
	return h
}

// The header's field in every response, and the fields of ResponseHeader.
const (
	fieldHeader = protowire.Number(1)

	fieldClusterID = protowire.Number(1)
	fieldMemberID  = protowire.Number(2)
	fieldRevision  = protowire.Number(3)
	fieldRaftTerm  = protowire.Number(4)
)

// encodeHeader returns h encoded as the header field of a response.
func encodeHeader(h *pb.ResponseHeader) []byte {
	b := make([]byte, 0, 64)
	b = protowire.AppendTag(b, fieldHeader, protowire.BytesType)
	b = append(b, 0) // the length, which always fits into one byte
	start := len(b)
	b = appendVarint(b, fieldClusterID, h.ClusterId)
	b = appendVarint(b, fieldMemberID, h.MemberId)
	b = appendVarint(b, fieldRevision, uint64(h.Revision))
	b = appendVarint(b, fieldRaftTerm, h.RaftTerm)
	b[start-1] = byte(len(b) - start)
	return b
}
