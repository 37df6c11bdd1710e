package joining

import (
	"context"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// founder answers with one status.
type founder struct {
	peerpb.UnimplementedPeerServer
	err error
}

func (f founder) Found(context.Context, *peerpb.FoundRequest) (*peerpb.FoundResponse, error) {
	return &peerpb.FoundResponse{}, f.err
}

// serve answers on a port, which it returns as a URL.
func serve(t *testing.T, register func(*grpc.Server)) (url string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(transport.ServerOptions()...)
	register(s)
	go s.Serve(l)
	t.Cleanup(s.Stop)
	return "http://" + l.Addr().String()
}

// A cluster is founded only if everybody agrees: one that is silent may have data, and one member with a history is enough to join it.
func TestMayFound(t *testing.T) {
	const cluster = 7
	answers := func(err error) string {
		return serve(t, func(s *grpc.Server) { peerpb.RegisterPeerServer(s, founder{err: err}) })
	}
	empty := func(founds uint64) string {
		n := transport.NewNewcomer(nil)
		n.Founds = founds
		return serve(t, n.Register)
	}
	fresh, begun := empty(cluster), answers(status.Error(codes.FailedPrecondition, "the cluster has begun"))
	other := serve(t, func(s *grpc.Server) { peerpb.RegisterPeerServer(s, peerpb.UnimplementedPeerServer{}) })
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	silent.Close()
	away := "http://" + silent.Addr().String()
	for _, c := range []struct {
		name   string
		others [][]string
		begun  bool
		says   string // of the error; "": there is none
	}{
		{"alone", nil, false, ""},
		{"all are new", [][]string{{fresh}, {answers(nil)}}, false, ""},
		{"one is at its second URL", [][]string{{fresh}, {away, fresh}}, false, ""},
		{"one is away", [][]string{{fresh}, {away}}, false, away + ": dial tcp"},
		{"one founds another cluster", [][]string{{fresh}, {empty(cluster + 1)}}, false, "this peer is not bootstrapping the same cluster"},
		{"one only joins", [][]string{{empty(0)}}, false, "this peer is not bootstrapping the same cluster"},
		{"one has a history", [][]string{{fresh}, {away}, {begun}}, true, ""},
		{"one is another kind of server", [][]string{{fresh}, {other}}, true, ""},
	} {
		n := &Newcomer{Peer: transport.NewNewcomer(nil), Founding: &Founding{Cluster: cluster, Member: 1, Others: c.others}}
		begun, err := n.mayFound(t.Context())
		if begun != c.begun || (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, %v", c.name, begun, err)
		}
	}
}
