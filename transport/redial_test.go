package transport

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// fixedPong responds to every ping alike.
type fixedPong struct {
	peerpb.UnimplementedPeerServer
	resp *peerpb.PingResponse
	err  error
}

func (p fixedPong) Ping(context.Context, *peerpb.PingRequest) (*peerpb.PingResponse, error) {
	return p.resp, p.err
}

// The connections to a peer stay open, while new connections reach another process, or none.
func TestRedial(t *testing.T) {
	for name, c := range map[string]struct {
		successor *fixedPong
		works     bool
	}{
		"no listener":     {nil, false},
		"another member":  {&fixedPong{resp: &peerpb.PingResponse{Member: 3}}, false},
		"a new member":    {&fixedPong{resp: &peerpb.PingResponse{Newcomer: []byte("token")}}, false},
		"the same member": {&fixedPong{resp: &peerpb.PingResponse{Member: 2}}, true},
		"a full port":     {&fixedPong{err: status.Error(codes.Unavailable, "too many connections: the limit of 48")}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			serve := func(s *grpc.Server) net.Listener {
				l, err := net.Listen("unix", "peer")
				testkit.Must(t, err)
				go s.Serve(l)
				t.Cleanup(s.Stop)
				return l
			}
			a := startNode(t, 1, "127.0.0.1:0")
			b := startNode(t, 2, "127.0.0.1:0", func(c *Config, _ *timing) { c.URLs = nil })
			listener := serve(b.server)
			b.SetPeers([]Peer{a.peer()})
			a.SetPeers([]Peer{{ID: 2, URLs: []string{"unix://peer"}}})
			a.connectedTo(2)
			testkit.Must(t, a.Redial(2))

			testkit.Must(t, listener.Close())
			if c.successor != nil {
				s := grpc.NewServer(ServerOptions()...)
				peerpb.RegisterPeerServer(s, c.successor)
				serve(s)
			}
			testkit.Must(t, a.PingPadded(2))
			if err := a.Redial(2); (err == nil) != c.works {
				t.Errorf("got %v, want success: %t", err, c.works)
			}
		})
	}
}
