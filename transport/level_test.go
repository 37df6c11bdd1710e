package transport

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

func atLevel(level int) option {
	return func(c *Config, _ *timing) { c.Hello.Level = level }
}

// Once the cluster is at a level, members that do not understand it have no streams until they are upgraded.
func TestRequiredLevel(t *testing.T) {
	noGoroutines(t)
	a, old, c := startNode(t, 1, "127.0.0.1:0"), startNode(t, 2, "127.0.0.1:0", atLevel(0)), startNode(t, 3, "127.0.0.1:0")
	link(a, old, c)
	since, _ := a.Active(3)
	a.RequireLevel(1)
	const reason = "the cluster is at level 1, but the version of member 2 supports only level 0: upgrade member 2"
	for range classes {
		if line := a.logs.wait(t, "peer lost", "2"); line.reason != reason {
			t.Errorf("%s stream to the old member lost: %s", line.class, line.reason)
		}
		if line := old.logs.wait(t, "peer lost", "1"); line.reason != reason {
			t.Errorf("%s stream of the old member lost: %s", line.class, line.reason)
		}
	}
	a.logs.wait(t, "peer stream refused", "2")
	if _, up := a.Active(2); up {
		t.Error("the old member is back")
	}
	if now, up := a.Active(3); !up || now != since {
		t.Error("a member that understands the level lost its connection")
	}
	old.stop()
	upgraded := startNode(t, 2, old.addr)
	upgraded.SetPeers([]Peer{a.peer()})
	a.connectedTo(2)
	upgraded.connectedTo(1)
	a.RequireLevel(0) // it never falls
	if end := oldCall(t, a); end != codes.FailedPrecondition {
		t.Errorf("an old member was refused with %v", end)
	}
}

// oldCall is how a call from a member at level 0 ends that n refuses.
func oldCall(t *testing.T, n *node) codes.Code {
	t.Helper()
	i := newImpostor(t, n)
	h := goodHello(control)
	h.from, h.to, h.run.Level = 4, n.id, 0
	return i.end(i.open(h.metadata())).Code()
}

// The level rises while a node thinks about a peer, whoever of them called.
func TestLevelRisesDuringAHandshake(t *testing.T) {
	noGoroutines(t)
	raised := func() *node {
		var n *node
		n = startNode(t, 1, "127.0.0.1:0", func(c *Config, _ *timing) {
			c.Admit = func(context.Context, uint64, peerpb.Hello) error { n.RequireLevel(1); return nil }
		})
		return n
	}
	called := raised()
	for _, want := range []codes.Code{codes.Unavailable, codes.FailedPrecondition} {
		if end := oldCall(t, called); end != want {
			t.Errorf("a call was refused with %v, want %v", end, want)
		}
	}
	calls, old := raised(), startNode(t, 2, "127.0.0.1:0", atLevel(0))
	calls.SetPeers([]Peer{old.peer()})
	if line := calls.logs.wait(t, "peer unreachable", "2"); !strings.Contains(line.reason, "upgrade member 2") {
		t.Errorf("the old member is unreachable because of %q", line.reason)
	}
	if n := calls.logs.count("peer connected", control); n != 0 {
		t.Errorf("%d connections to an old member", n)
	}
}

// The level of a peer is unknown until it has responded to the handshake, so only the response can show that the peer is too old.
func TestLevelRisesBeforeThePeerResponds(t *testing.T) {
	for name, c := range map[string]struct {
		level        int
		what, reason string
	}{
		"current": {2, "peer connected", ""},
		"old":     {1, "peer unreachable", "the cluster is at level 2, but the version of member 2 supports only level 1: upgrade member 2"},
	} {
		t.Run(name, func(t *testing.T) {
			noGoroutines(t)
			a := startNode(t, 1, "127.0.0.1:0", atLevel(2), func(_ *Config, wait *timing) { wait.handshake = patience })
			b := startNode(t, 2, "127.0.0.1:0", atLevel(c.level), func(cfg *Config, _ *timing) {
				cfg.Admit = func(context.Context, uint64, peerpb.Hello) error { a.RequireLevel(2); return nil }
			})
			a.SetPeers([]Peer{b.peer()})
			for range classes {
				if line := a.logs.wait(t, c.what, "2"); line.reason != c.reason {
					t.Errorf("%s stream: %s", line.class, line.reason)
				}
			}
			for class := range classes {
				if c.reason == "" && a.logs.count("peer unreachable", class) > 0 {
					t.Errorf("%s stream: a peer that supports the level was reported as unreachable", class)
				}
			}
		})
	}
}
