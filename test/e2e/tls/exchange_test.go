package tls

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// secured is a cluster of three members and a client, all with certificates of one authority.
type secured struct {
	*cluster.Cluster
	members map[string]holder
	client  holder
}

func startSecured(t *testing.T, a authority) secured {
	t.Helper()
	s := secured{members: map[string]holder{}, client: a.client("app")}
	s.Cluster = cluster.Start(t, cluster.Config{
		Program: cluster.QuorumKV(t), Secure: true, TLS: s.client.config(),
		NodeFlags: func(name string) []string {
			s.members[name] = a.member(name)
			return s.members[name].flags()
		},
	})
	return s
}

// awaitTakenUp waits until all members have taken up so many changes, each for clients and for peers.
func (s secured) awaitTakenUp(t *testing.T, changes int) {
	t.Helper()
	for _, n := range s.Nodes {
		if _, ok := n.AwaitLogs("reloaded TLS certificate files", 2*changes, patience); !ok {
			t.Fatalf("%s did not take up change %d", n.Name, changes)
		}
	}
}

// TestNewAuthority exchanges the authority in three steps, by replacing files while members and clients run. No request fails.
// Then the members are restarted one after the other.
func TestNewAuthority(t *testing.T) {
	old, next := newAuthority(t), newAuthority(t)
	s := startSecured(t, old)
	before := old.client("left-behind")
	load := startLoad(t, s.Cluster, s.client)
	goOn(t, load, "before")

	s.client.trust(old, next)
	for _, m := range s.members {
		m.trust(old, next)
	}
	s.awaitTakenUp(t, 1)
	goOn(t, load, "with both authorities")

	next.cert("client", "app")
	s.client.show(next, "client-app")
	for name, m := range s.members {
		next.cert("member", name, "127.0.0.1")
		m.show(next, name)
	}
	s.awaitTakenUp(t, 2)
	goOn(t, load, "with new certificates")

	s.client.trust(next)
	for _, m := range s.members {
		m.trust(next)
		m.refuse(next)
	}
	s.awaitTakenUp(t, 3)
	goOn(t, load, "with the new authority alone")

	for _, i := range append(s.Followers(), s.Leader()) {
		n := s.Nodes[i]
		if exit := n.Stop(); exit.Code != 0 {
			t.Errorf("%s ended with %d", n.Name, exit.Code)
		}
		awaitAcks(t, load, 50) // the others go on
		n.Restart()
		s.Revision(i)
		load.NoteRecovery()
		awaitAcks(t, load, 100) // every client has found it again
		goOn(t, load, "after the restart of "+n.Name)
	}
	before.trust(next)
	client, err := cluster.NewSecureClient(before.config(), s.Endpoints()...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	if _, err := client.Get(ctx, "k"); err == nil {
		t.Error("a certificate of the old authority is accepted")
	}
	settle(t, s.Cluster, load)
}

// TestWrongOrder gives all members new certificates before they know the new authority. They keep the old ones, and say why. What they
// say to do ends it.
func TestWrongOrder(t *testing.T) {
	old, next := newAuthority(t), newAuthority(t)
	s := startSecured(t, old)
	load := startLoad(t, s.Cluster, s.client)
	goOn(t, load, "before")
	for name, m := range s.members {
		next.cert("member", name, "127.0.0.1")
		m.show(next, name)
	}
	const refused, advice = "the previous ones stay in use", "first give all members and clients a CA file with both CAs"
	for _, n := range s.Nodes {
		line, ok := n.AwaitLogs(refused, 2, patience) // for clients and for peers
		if !ok || !strings.Contains(line, advice) {
			t.Errorf("log of %s: %q", n.Name, line)
		}
	}
	if status := s.status(t); strings.Count(status, refused) != 2*len(s.Nodes) || !strings.Contains(status, advice) {
		t.Errorf("quorumctl endpoint status:\n%s", status)
	}
	goOn(t, load, "in the wrong order")

	s.client.trust(old, next)
	for _, m := range s.members {
		m.trust(old, next)
	}
	s.awaitTakenUp(t, 1)
	goOn(t, load, "with both authorities")
	if status := s.status(t); strings.Contains(status, refused) {
		t.Errorf("quorumctl endpoint status, with both authorities:\n%s", status)
	}
	settle(t, s.Cluster, load)
}

// status is what `quorumctl endpoint status` says of all members.
func (s secured) status(t *testing.T) string {
	t.Helper()
	args := append([]string{"endpoint", "status", "--endpoints", strings.Join(s.Endpoints(), ",")}, s.client.clientFlags()...)
	r := cluster.Run(t, cluster.Quorumctl(t), args, patience)
	if r.Code != 0 {
		t.Errorf("quorumctl %q: exit code %d\n%s", args, r.Code, r.Stderr)
	}
	return r.Stdout
}
