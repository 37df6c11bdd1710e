package differential

import (
	"fmt"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// laggingLeases is a system with one lease and no keys, so its revision never changes. A node applies the revocation of the lease only
// if it has received that request itself. It responds to everything else correctly, as a follower that is behind does.
type laggingLeases struct {
	system
	revoked []bool // by node
}

func (l laggingLeases) nodes() int { return len(l.revoked) }

func (l laggingLeases) ask(node, _ int, request any) answer {
	header := &pb.ResponseHeader{Revision: 1}
	switch request.(type) {
	case *pb.LeaseRevokeRequest:
		l.revoked[node] = true
		return answer{message: &pb.LeaseRevokeResponse{Header: header}}
	case *pb.LeaseLeasesRequest:
		list := &pb.LeaseLeasesResponse{Header: header}
		if !l.revoked[node] {
			list.Leases = []*pb.LeaseStatus{{ID: 2}}
		}
		return answer{message: list}
	case *pb.LeaseTimeToLiveRequest:
		return answer{message: &pb.LeaseTimeToLiveResponse{Header: header, ID: 2, TTL: -1}}
	case *pb.LeaseKeepAliveRequest:
		return answer{message: &pb.LeaseKeepAliveResponse{Header: header, ID: 2}}
	case *pb.AuthenticateRequest:
		return answer{message: &pb.AuthenticateResponse{Header: header, Token: "token"}}
	default:
		panic(fmt.Sprintf("unexpected request %T", request))
	}
}

// A list of leases is served from a node's own state, so it must not be sent to a node whose response proves nothing about that state.
func TestLocalReadAvoidsLaggingNode(t *testing.T) {
	for _, request := range []any{&pb.LeaseTimeToLiveRequest{ID: 2}, &pb.LeaseKeepAliveRequest{ID: 2}, &pb.AuthenticateRequest{Name: root}} {
		t.Run(fmt.Sprintf("%T", request), func(t *testing.T) {
			p := newPair(laggingLeases{revoked: make([]bool, 1)}, laggingLeases{revoked: make([]bool, 3)})
			s := p.begin()
			for _, c := range []call{
				{node: 1, request: &pb.LeaseRevokeRequest{ID: 2}},
				{node: 2, request: request},
				{node: 0, request: &pb.LeaseLeasesRequest{}},
			} {
				if _, found := p.run(s, step{calls: []call{c}}, nil); found != nil {
					t.Fatalf("%T on node %d:\n%s", c.request, found.node, found)
				}
			}
		})
	}
}

func TestOnlySlowLoginsMayLag(t *testing.T) {
	login := func(revision int64, took time.Duration) answer {
		return answer{message: &pb.AuthenticateResponse{Header: &pb.ResponseHeader{Revision: revision}}, took: took}
	}
	for _, c := range []struct {
		name    string
		got     answer
		excused bool
	}{
		{"slow and behind", login(4, loginCatchUp), true},
		{"fast and behind", login(4, loginCatchUp-time.Millisecond), false},
		{"slow and ahead", login(6, loginCatchUp), false},
	} {
		want := login(5, 0)
		exceptions{}.excuse(&pb.AuthenticateRequest{Name: root}, &want, &c.got)
		if got := alike(want, c.got); got != c.excused {
			t.Errorf("%s: excused is %t, want %t", c.name, got, c.excused)
		}
	}
}
