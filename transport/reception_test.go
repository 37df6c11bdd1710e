package transport

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// host is a reception that takes everybody in.
type host struct{ joined chan *peerpb.JoinRequest }

func (h host) Introduce(context.Context, *peerpb.IntroduceRequest) (*peerpb.IntroduceResponse, error) {
	return &peerpb.IntroduceResponse{Cluster: testCluster}, nil
}

func (h host) Join(_ context.Context, q *peerpb.JoinRequest) error { h.joined <- q; return nil }

func (h host) Found(context.Context, *peerpb.FoundRequest) error { return nil }

// serveNewcomer answers as a newcomer on a port, which it returns as a URL.
func serveNewcomer(t *testing.T, n *Newcomer) (url string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(ServerOptions()...)
	n.Register(s)
	var serving sync.WaitGroup
	serving.Go(func() { s.Serve(l) })
	t.Cleanup(func() { s.Stop(); serving.Wait() })
	return "http://" + l.Addr().String()
}

// A newcomer is called back at each of its URLs before it hears anything: with a wrong one it would be a deaf member.
func TestNewcomersAreCalledBack(t *testing.T) {
	noGoroutines(t)
	h := host{make(chan *peerpb.JoinRequest, 1)}
	member := startNode(t, 1, "127.0.0.1:0", func(c *Config, _ *timing) { c.Reception = h })
	at := member.peer().URLs[0]
	n := NewNewcomer(nil)
	own, others := serveNewcomer(t, n), serveNewcomer(t, NewNewcomer(nil))
	nobody, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	nobody.Close()

	for _, c := range []struct {
		urls []string
		says string // "": it is welcome
	}{
		{[]string{own}, ""},
		{[]string{own, strings.Replace(own, "127.0.0.1", "localhost", 1)}, ""},
		{[]string{own, others}, others + ": a different process responded"},
		{[]string{at}, at + ": a different process responded"},
		{[]string{"http://" + nobody.Addr().String()}, "connection refused when member"},
		{[]string{strings.Replace(own, "http", "https", 1)}, "do not use TLS"},
		{[]string{own + "/path"}, "a path"},
		{nil, "0 URLs"},
	} {
		known, err := n.Introduce(t.Context(), at, c.urls, false)
		switch {
		case c.says == "" && (err != nil || known.GetCluster() != testCluster):
			t.Errorf("%v: %v, %v", c.urls, known, err)
		case c.says != "" && (status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), c.says)):
			t.Errorf("%v: %v, want %q", c.urls, err, c.says)
		}
	}
	if err := n.Join(t.Context(), at, &peerpb.JoinRequest{Member: 7, PeerUrls: []string{own}}); err != nil || (<-h.joined).GetMember() != 7 {
		t.Errorf("join: %v", err)
	}
	// Somebody who is no member yet takes nobody in, and says so in a way that lets others ask again.
	if _, err := n.Introduce(t.Context(), others, []string{own}, false); status.Code(err) != codes.Aborted {
		t.Errorf("of a newcomer: %v", err)
	}
}

// From another machine a loopback address leads somewhere else, or to this member's own services.
func TestUselessAddresses(t *testing.T) {
	plain := startNode(t, 1, "127.0.0.1:0")
	for raw, far := range map[string]string{
		"http://127.0.0.1:2380": "only from its own machine", "http://localhost:2380": "only from its own machine",
		"http://0.0.0.0:2380": "only from its own machine", "unix:///run/s": "only from its own machine",
		"http://10.0.0.1:2380": "", "https://10.0.0.1:2380": "do not use TLS",
	} {
		a, err := parseToldURL(raw)
		if err != nil {
			t.Fatal(err)
		}
		if got := plain.useless(a, false); (got == "") != (far == "") || !strings.Contains(got, far) {
			t.Errorf("%s from afar: %q, want %q", raw, got, far)
		}
		if got := plain.useless(a, true); (got == "") == a.secure {
			t.Errorf("%s from here: %q", raw, got)
		}
	}
}
