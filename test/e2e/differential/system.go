package differential

import (
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/test/internal/script"
)

// transport takes a request to one node of a system, as one of several clients. Each client shows the token of its last login.
type transport interface {
	nodes() int
	ask(node, client int, request any) answer
}

// system is one side of the comparison.
type system interface {
	transport
	restart(kill bool) // keeps the data
	renew()            // loses the data
	alive() bool       // no node has ended by itself
}

// clients is how many connections each node has.
const clients = 3

// requestTimeout is longer than any server's own, so that the server's error is seen.
const requestTimeout = 20 * time.Second

// answer is what a node said.
type answer struct {
	failure string        // code and text of an error
	message proto.Message // nil with an error
	took    time.Duration // not compared
}

func (a answer) revision() int64 {
	if r, ok := a.message.(interface{ GetHeader() *pb.ResponseHeader }); ok {
		return r.GetHeader().GetRevision()
	}
	return 0
}

// answerOf is what a node has answered. Cluster id, member id and term are dropped (decision "header").
func answerOf(response script.Response, err error) answer {
	if err != nil {
		s := status.Convert(err)
		return answer{failure: fmt.Sprintf("%s: %s", s.Code(), s.Message())}
	}
	if h := response.GetHeader(); h != nil {
		h.ClusterId, h.MemberId, h.RaftTerm = 0, 0, 0
	}
	return answer{message: response}
}

// changed tells whether an answer says that the store was changed.
func changed(response proto.Message) bool {
	switch r := response.(type) {
	case *pb.PutResponse:
		return true
	case *pb.DeleteRangeResponse:
		return r.Deleted > 0
	case *pb.TxnResponse:
		for _, op := range r.Responses {
			switch o := op.Response.(type) {
			case *pb.ResponseOp_ResponsePut:
				return true
			case *pb.ResponseOp_ResponseDeleteRange:
				if changed(o.ResponseDeleteRange) {
					return true
				}
			case *pb.ResponseOp_ResponseTxn:
				if changed(o.ResponseTxn) {
					return true
				}
			}
		}
	}
	return false
}
