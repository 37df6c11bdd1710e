package tls

import (
	"context"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// TestRevoked revokes the certificate of a client that has an open watch at each member. It is cut off, and another client is not.
func TestRevoked(t *testing.T) {
	a := newAuthority(t)
	s := startSecured(t, a)
	mallory, ben := s.watchAll(t, a.client("mallory")), s.watchAll(t, a.client("ben"))
	const key = "k"
	for i := range s.Nodes {
		mallory[i].put(t, key)
	}
	for i := range s.Nodes {
		mallory[i].sees(t, len(s.Nodes))
		ben[i].sees(t, len(s.Nodes))
	}

	a.cert("revoke", a.file("client-mallory.crt"))
	for _, m := range s.members {
		m.refuse(a)
	}
	begin := time.Now()
	for i, n := range s.Nodes {
		if _, ok := n.AwaitLog("closed a connection whose certificate is no longer accepted", patience); !ok {
			t.Fatalf("%s closes no connection", n.Name)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		if _, err := mallory[i].client.Put(ctx, key, ""); err == nil {
			t.Errorf("%s accepts a put with a revoked certificate", n.Name)
		}
		cancel()
	}
	t.Logf("cut off from all members within %v", time.Since(begin))
	for i := range s.Nodes {
		ben[i].put(t, key)
	}
	for i, n := range s.Nodes {
		ben[i].sees(t, len(s.Nodes))
		select {
		case r := <-mallory[i].events:
			t.Errorf("%s sends to a watch with a revoked certificate: %v", n.Name, r)
		default:
		}
	}
}

// TestRevokedMember revokes a member and gives the CRL to the other two only. They close the connections in both directions, so the revoked
// member receives no later write.
func TestRevokedMember(t *testing.T) {
	for _, role := range []string{"follower", "leader"} {
		t.Run(role, func(t *testing.T) {
			a := newAuthority(t)
			s := startSecured(t, a)
			clients := s.watchAll(t, s.client)
			clients[0].put(t, "before")
			before := s.AwaitEqual()
			revoked := s.Leader()
			if role == "follower" {
				revoked = s.Followers()[0]
			}
			a.cert("revoke", a.file(s.Nodes[revoked].Name+".crt"))
			others := []int{(revoked + 1) % 3, (revoked + 2) % 3}
			for _, i := range others {
				s.members[s.Nodes[i].Name].refuse(a)
			}
			for _, i := range others {
				n := s.Nodes[i]
				if _, ok := n.AwaitLog("closed the connection: the certificate", patience); !ok {
					t.Errorf("%s keeps its connections to the revoked member", n.Name)
				}
			}
			for _, i := range others {
				clients[i].putEventually(t, "after")
			}
			if !t.Failed() {
				s.AwaitNoLeader(revoked)
			}
			r, err := clients[revoked].client.Get(t.Context(), "after", clientv3.WithSerializable())
			if err != nil || r.Count != 0 || r.Header.Revision != before {
				t.Errorf("the revoked member should stay at revision %d: %v, %v", before, r, err)
			}
		})
	}
}

// TestRevokedWhileJoining: a member that still waits for its cluster loads a new CRL, and closes the connections that it names.
func TestRevokedWhileJoining(t *testing.T) {
	a := newAuthority(t)
	m, caller := a.member("n1"), a.member("caller")
	c := cluster.New(t, cluster.Config{Program: cluster.QuorumKV(t), Secure: true, Flags: m.flags()})
	n := c.Nodes[0]
	n.Set("--initial-cluster-state=existing")
	n.Start()
	conn, err := grpc.NewClient(strings.TrimPrefix(n.PeerURL(), "https://"), grpc.WithTransportCredentials(credentials.NewTLS(caller.config())))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := peerpb.NewPeerClient(conn).Ping(ctx, &peerpb.PingRequest{}, grpc.WaitForReady(true)); err != nil {
		t.Fatal(err)
	}
	a.cert("revoke", a.file("caller.crt"))
	m.refuse(a)
	if _, ok := n.AwaitLog("closed a connection whose certificate is no longer accepted", patience); !ok {
		t.Error("the connection stays open")
	}
}

// visitor is a client of one member, with a watch of all keys.
type visitor struct {
	client *clientv3.Client
	events clientv3.WatchChan
}

func (s secured) watchAll(t *testing.T, h holder) (all []visitor) {
	t.Helper()
	for i := range s.Nodes {
		client, err := cluster.NewSecureClient(h.config(), s.Endpoints(i)...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { client.Close() })
		v := visitor{client, client.Watch(t.Context(), "", clientv3.WithPrefix(), clientv3.WithCreatedNotify())}
		if r := <-v.events; !r.Created {
			t.Fatalf("watch at %s: %v", s.Nodes[i].Name, r.Err())
		}
		all = append(all, v)
	}
	return all
}

func (v visitor) put(t *testing.T, key string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := v.client.Put(ctx, key, ""); err != nil {
		t.Fatal(err)
	}
}

// putEventually retries across an election.
func (v visitor) putEventually(t *testing.T, key string) {
	t.Helper()
	for end := time.Now().Add(patience); ; {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		_, err := v.client.Put(ctx, key, "")
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

// sees waits for so many events.
func (v visitor) sees(t *testing.T, events int) {
	t.Helper()
	late := time.After(patience)
	for events > 0 {
		select {
		case r, ok := <-v.events:
			if !ok || r.Err() != nil {
				t.Fatalf("a watch ended: %v", r.Err())
			}
			events -= len(r.Events)
		case <-late:
			t.Fatalf("%d events are missing", events)
		}
	}
}
