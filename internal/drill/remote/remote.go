// Package remote lets drills reach the members of a running cluster at their addresses for clients.
package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/quorumkv/quorumkv/internal/drill"
	"github.com/quorumkv/quorumkv/internal/drill/admin"
	"github.com/quorumkv/quorumkv/internal/fault"
)

// Reconnect is how soon a drill's client tries to reach a member again: that it is back should be noticed at once.
var Reconnect = grpc.WithConnectParams(grpc.ConnectParams{
	Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
	MinConnectTimeout: 2 * time.Second,
})

// Cluster is a running cluster, with a client for each member.
type Cluster struct {
	tokens   []string       // separated by spaces in the argument of New, because each member may have generated its own
	accepted map[int]string // by member; complete after the preflight, so that concurrent renewals only read it
	members  []drill.Member
	clients  []*clientv3.Client // each of the member at its place
}

var _ drill.Cluster = (*Cluster)(nil)

// New returns a cluster without members.
func New(token string) *Cluster {
	return &Cluster{tokens: strings.Split(token, " "), accepted: map[int]string{}}
}

// Add adds a member, and a client that reaches nobody else. Close closes it. The history identifies members by name, so a name that is
// empty or already taken gets the member's ID appended.
func (c *Cluster) Add(m drill.Member, client *clientv3.Client) {
	for m.Name == "" || slices.ContainsFunc(c.members, func(other drill.Member) bool { return other.Name == m.Name }) {
		m.Name = strings.TrimPrefix(fmt.Sprintf("%s-%x", m.Name, m.ID), "-")
	}
	c.members, c.clients = append(c.members, m), append(c.clients, client)
}

// Members implements drill.Cluster.
func (c *Cluster) Members() []drill.Member { return c.members }

// Client implements drill.Cluster.
func (c *Cluster) Client(i int) *clientv3.Client { return c.clients[i] }

// SetFaults implements drill.Cluster.
func (c *Cluster) SetFaults(ctx context.Context, i int, rules fault.Rules, ttl time.Duration) error {
	return c.withToken(i, func(token string) error {
		return admin.SetFaults(ctx, c.clients[i].ActiveConnection(), token, rules, ttl)
	})
}

// ComingChange implements drill.Cluster.
func (c *Cluster) ComingChange(ctx context.Context) (string, error) {
	var change string
	err := c.withToken(0, func(token string) (err error) {
		change, err = admin.ComingChange(ctx, c.clients[0].ActiveConnection(), token)
		return err
	})
	return change, err
}

// Processes implements drill.Cluster.
func (c *Cluster) Processes() drill.Processes { return nil }

// Close closes all clients.
func (c *Cluster) Close() error {
	var errs []error
	for _, client := range c.clients {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
}

// withToken makes a call with the token that a member accepts.
func (c *Cluster) withToken(member int, call func(token string) error) (err error) {
	if token, known := c.accepted[member]; known {
		return call(token)
	}
	for _, token := range c.tokens {
		if err = call(token); err == nil {
			c.accepted[member] = token
		}
		if !errors.Is(err, admin.ErrToken) {
			break
		}
	}
	return err
}
