package transport

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// releasedPeer is member 2 of a release up to 0.5.0, which announces no release. The keys are literal, because that release cannot follow
// a change of the constants.
type releasedPeer struct {
	peerpb.UnimplementedPeerServer
	pong  *peerpb.PingResponse
	level string // "" for a build without levels

	url       string
	listening chan struct{} // it accepts no stream until this is closed
	calls     chan metadata.MD
	got       chan *peerpb.Message
}

func release050() *releasedPeer {
	return &releasedPeer{pong: &peerpb.PingResponse{Member: 2}, level: "2"}
}
func release031() *releasedPeer { return &releasedPeer{pong: &peerpb.PingResponse{}, level: "2"} }

func (p *releasedPeer) serve(t *testing.T) *releasedPeer {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	p.url, p.listening = "http://"+l.Addr().String(), make(chan struct{})
	p.calls, p.got = make(chan metadata.MD, 1), make(chan *peerpb.Message, 100)
	server := grpc.NewServer(ServerOptions()...)
	peerpb.RegisterPeerServer(server, p)
	go server.Serve(l)
	t.Cleanup(server.Stop)
	return p
}

func (p *releasedPeer) run() metadata.MD {
	md := metadata.Pairs("quorumkv-incarnation", "00000000000000000000000000000002", "quorumkv-boot", "1 2", "quorumkv-log", "1 1")
	if p.level != "" {
		md.Append("quorumkv-level", p.level)
		md.Append("quorumkv-urls", p.url)
	}
	return md
}

// call opens a control stream to member 1.
func (p *releasedPeer) call(i *impostor) stream {
	return i.open(metadata.Join(p.run(), metadata.Pairs(
		"quorumkv-protocol", "3", "quorumkv-cluster", "c1", "quorumkv-from", "2", "quorumkv-to", "1", "quorumkv-class", "control")))
}

// sendHeartbeat returns a stream that member 1 has accepted, and on which a heartbeat has been sent.
func (p *releasedPeer) sendHeartbeat(i *impostor) stream {
	s := p.call(i)
	if header, err := s.Header(); err != nil || first(header, "quorumkv-boot") != "1 1" {
		i.Fatalf("the response to the handshake is %v, %v", header, err)
	}
	testkit.Must(i, s.Send(heartbeat(2, 1, 6)))
	return s
}

func (p *releasedPeer) Messages(in grpc.ClientStreamingServer[peerpb.Message, peerpb.MessagesClosed]) error {
	select {
	case <-p.listening:
	case <-in.Context().Done():
		return in.Context().Err()
	}
	md, _ := metadata.FromIncomingContext(in.Context())
	select {
	case p.calls <- md:
	default:
	}
	err := in.SendHeader(p.run())
	for err == nil {
		var m *peerpb.Message
		if m, err = in.Recv(); err == nil {
			p.got <- m
		}
	}
	return err
}

func (p *releasedPeer) Ping(context.Context, *peerpb.PingRequest) (*peerpb.PingResponse, error) {
	return p.pong, nil
}

func expectUpgradeStep(t *testing.T, what string, err error) {
	t.Helper()
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), UpgradeStep) {
		t.Errorf("%s: got %v, want FailedPrecondition with the upgrade step", what, err)
	}
}

// The previous release is accepted without a call of Tell, whether or not it is listed, and its first message is not lost.
func TestPeerOfThePreviousRelease(t *testing.T) {
	for name, listed := range map[string]bool{"listed": true, "provisional": false} {
		t.Run(name, func(t *testing.T) {
			noGoroutines(t)
			a, p := startNode(t, 1, "127.0.0.1:0"), release050().serve(t)
			if listed {
				a.SetPeers([]Peer{{ID: 2, URLs: []string{p.url}}})
			}
			p.sendHeartbeat(newImpostor(t, a))
			close(p.listening)
			if m := a.receive(); numberOf(m) != 6 {
				t.Errorf("received %v", m)
			}

			a.connectedTo(2)
			md := <-p.calls
			for key, want := range map[string]string{
				"quorumkv-protocol": "3", "quorumkv-cluster": "c1", "quorumkv-from": "1", "quorumkv-to": "2", "quorumkv-level": "1",
				"quorumkv-incarnation": "00000000000000000000000000000001", "quorumkv-boot": "1 1", "quorumkv-log": "1 1",
				"quorumkv-release": buildinfo.Release,
			} {
				if got := first(md, key); got != want {
					t.Errorf("%s is %q, want %q", key, got, want)
				}
			}
			a.Send(2, heartbeat(1, 2, 5))
			if m := <-p.got; numberOf(m) != 5 {
				t.Errorf("the peer received %v", m)
			}
		})
	}
}

func TestOldPeerIsRefusedUntilItIsUpgraded(t *testing.T) {
	for name, p := range map[string]*releasedPeer{"0.3.1": release031(), "without levels": {pong: &peerpb.PingResponse{}}} {
		t.Run(name, func(t *testing.T) {
			noGoroutines(t)
			a := startNode(t, 1, "127.0.0.1:0")
			a.SetPeers([]Peer{{ID: 2, Name: "n2", URLs: []string{p.serve(t).url}}})
			i := newImpostor(t, a)
			early := p.sendHeartbeat(i)
			close(p.listening)
			expectUpgradeStep(t, "a stream from before the check", i.end(early).Err())
			late := p.call(i)
			if header, _ := late.Header(); header != nil {
				t.Error("a stream from after the check was accepted")
			}
			expectUpgradeStep(t, "a stream from after the check", i.end(late).Err())
			if line := a.logs.wait(t, "peer unreachable", "2"); !strings.Contains(line.reason, "member n2 runs a release before 0.4.0") {
				t.Errorf("the server log has the reason %q", line.reason)
			}
			if len(a.got) > 0 || a.logs.count("peer connected", control) > 0 || !slices.Equal(a.OldPeers(), []string{"member n2"}) {
				t.Errorf("%d messages arrived, and the old peers are %q; the log:\n%s", len(a.got), a.OldPeers(), a.logs.dump())
			}

			link(a, startNode(t, 2, "127.0.0.1:0", func(c *Config, _ *timing) { c.Hello.Epoch, c.Hello.Runs = 2, []uint64{2, 3} }))
			if old := a.OldPeers(); old != nil {
				t.Errorf("after the upgrade, the old peers are %q", old)
			}
		})
	}
}

func TestCallerThatCannotBeCheckedIsNotHeard(t *testing.T) {
	noGoroutines(t)
	a := startNode(t, 1, "127.0.0.1:0", func(_ *Config, wait *timing) {
		wait.handshake, wait.pingTimeout = 100*time.Millisecond, 100*time.Millisecond
	})
	p, i := release031().serve(t), newImpostor(t, a)
	s := p.call(i)
	_ = s.Send(heartbeat(2, 1, 6)) // the stream may have ended
	if end := i.end(s); end.Code() != codes.Unavailable || !strings.Contains(end.Message(), "check its release") || len(a.got) > 0 {
		t.Errorf("the stream ended with %v, and %d messages arrived", end, len(a.got))
	}
}

func TestOldMemberCannotJoin(t *testing.T) {
	noGoroutines(t)
	h := host{make(chan *peerpb.JoinRequest, 2)}
	a := startNode(t, 1, "127.0.0.1:0", func(c *Config, _ *timing) { c.Reception = h })
	client := peerpb.NewPeerClient(newImpostor(t, a).conn)
	_, err := client.Join(t.Context(), &peerpb.JoinRequest{Member: 2, PeerUrls: []string{release031().serve(t).url}})
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), OldRelease) || len(h.joined) > 0 {
		t.Errorf("0.3.1: %v, and %d members have joined", err, len(h.joined))
	}
	_, err = client.Join(t.Context(), &peerpb.JoinRequest{Member: 2, PeerUrls: []string{release050().serve(t).url}})
	if err != nil || len(h.joined) != 1 {
		t.Errorf("0.5.0: %v, and %d members have joined", err, len(h.joined))
	}
}
