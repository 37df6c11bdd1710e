package servertest

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/server"
)

const (
	// waitLimit bounds every wait for the cluster. It is reached only if something is broken, or the machine is badly overloaded.
	waitLimit = time.Minute
	// pollInterval is the time between two looks at the members' leaders.
	pollInterval = 2 * time.Millisecond
	maxMembers   = 9
	// segmentBytes is small because each WAL segment is filled with zeros before its first use.
	segmentBytes = 1 << 20
)

// TB is the part of [testing.TB] that this package uses. *testing.T, *testing.B and *testing.F implement it.
type TB interface {
	Helper()
	Cleanup(func())
	Failed() bool
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Cluster is a group of members that run in the test's process.
type Cluster struct {
	// Members are all members, running or stopped.
	Members []*Member

	t      TB
	dir    string
	log    logTail
	dialer dialer
	client *clientv3.Client
}

// Start starts a cluster of one member, and returns the member once it serves clients. See [StartCluster] for configure.
func Start(t TB, configure ...func(*server.Config)) *Member {
	t.Helper()
	return StartCluster(t, 1, configure...).Members[0]
}

// StartCluster starts a cluster of 1 to 9 members, and returns once all of them serve clients and follow one leader.
//
// The configuration differs from [server.DefaultConfig] in a heartbeat interval of 25 ms, an election timeout of 500 ms, the lowest bcrypt
// cost, WAL segments of 1 MiB, and no disk ballast. The configure functions are called once for each member, and may change any field
// except the name, the data directory, the client and peer URLs, and the fields that bootstrap or join a cluster.
func StartCluster(t TB, size int, configure ...func(*server.Config)) *Cluster {
	t.Helper()
	if size < 1 || size > maxMembers {
		t.Fatalf("servertest: a cluster has 1 to %d members, not %d", maxMembers, size)
	}
	dir, err := os.MkdirTemp("", "servertest")
	if err != nil {
		t.Fatalf("servertest: %v", err)
	}
	c := &Cluster{t: t, dir: dir}
	t.Cleanup(c.close)

	var initial []server.InitialMember
	for i := range size {
		m := &Member{Name: fmt.Sprintf("m%d", i+1), cluster: c}
		c.Members = append(c.Members, m)
		c.check(m.listen())
		initial = append(initial, server.InitialMember{Name: m.Name, PeerURLs: m.peers.urls()})
	}
	token := rand.Text() // keeps the IDs of clusters apart that get the same ports one after another
	for _, m := range c.Members {
		c.check(m.configure(initial, token, configure))
		c.check(m.start())
		m.client, err = c.dialer.newClient(m.URL)
		c.check(err)
	}
	for _, m := range c.Members {
		c.check(m.waitReady())
	}
	c.Leader()
	c.client, err = c.dialer.newClient(c.URLs()...)
	c.check(err)
	return c
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("servertest: %v", err)
	}
}

// URLs returns the client URLs of all members, for clientv3.Config.Endpoints.
func (c *Cluster) URLs() []string {
	var urls []string
	for _, m := range c.Members {
		urls = append(urls, m.URL)
	}
	return urls
}

// Client returns a client that spreads its calls over all running members, including those that a partition has cut off from the quorum.
// It is closed when the test ends.
func (c *Cluster) Client() *clientv3.Client { return c.client }

// Leader waits until a quorum of members has a leader, and returns that leader. All running members on its side of a partition follow it
// by then. The test fails if stops and partitions have left no quorum.
func (c *Cluster) Leader() *Member {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	for {
		quorum := c.quorum()
		if quorum == nil {
			c.t.Fatalf("servertest: there can be no leader, because fewer than %d of the %d members run and reach each other: call Restart "+
				"or Heal first", len(c.Members)/2+1, len(c.Members))
		}
		for _, leader := range quorum {
			if !slices.ContainsFunc(quorum, func(m *Member) bool { return m.server.Leader() != leader.ID }) {
				return leader
			}
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			c.t.Fatalf("servertest: the members have not agreed on a leader within %v", waitLimit)
		}
	}
}

// quorum returns the running members on the side of the partitions that has a majority, or nil if no side has one.
func (c *Cluster) quorum() []*Member {
	sides := map[int][]*Member{}
	for _, m := range c.Members {
		if m.running() {
			sides[m.side] = append(sides[m.side], m)
		}
	}
	for _, members := range sides {
		if len(members) > len(c.Members)/2 {
			return members
		}
	}
	return nil
}

// Partition cuts the given members off from all others. They still reach each other, and clients still reach every member. Peer messages
// across the cut are dropped silently, so the members notice it only by their timeouts.
//
// Each call adds a side to the existing partitions. The partitions last until Heal, also across restarts, and at most one hour.
func (c *Cluster) Partition(members ...*Member) {
	c.t.Helper()
	if slices.ContainsFunc(members, func(m *Member) bool { return !slices.Contains(c.Members, m) }) {
		c.t.Fatalf("servertest: Partition got a member that does not belong to this cluster")
	}
	if len(members) == 0 || !slices.ContainsFunc(c.Members, func(m *Member) bool { return !slices.Contains(members, m) }) {
		c.t.Fatalf("servertest: Partition needs the members of one side: at least one, and not all %d", len(c.Members))
	}
	side := 0
	for _, m := range c.Members {
		side = max(side, m.side+1)
	}
	for _, m := range members {
		m.side = side
	}
	c.applySides()
}

// Heal removes all partitions. It does not wait: call Leader to wait until the members have found each other again.
func (c *Cluster) Heal() {
	c.t.Helper()
	for _, m := range c.Members {
		m.side = 0
	}
	c.applySides()
}

// applySides makes each member drop its traffic with the members on other sides.
func (c *Cluster) applySides() {
	c.t.Helper()
	for _, m := range c.Members {
		var rules fault.Rules
		for _, peer := range c.Members {
			if peer.side != m.side {
				rules.Links = append(rules.Links, fault.Link{Peer: peer.ID, In: true, Out: true, Drop: 1})
			}
		}
		_, err := m.faults.Set(rules, fault.MaxTTL, func(uint64) error { return nil })
		c.check(err)
	}
}

func (c *Cluster) logger(member string) *slog.Logger {
	return slog.New(slog.NewTextHandler(&c.log, nil)).With("member", member)
}

// close releases everything, also after a start that failed halfway.
func (c *Cluster) close() {
	c.t.Helper()
	log := c.log.String() // without the lines of the shutdown
	// Clients go first, because a member waits a moment for open streams.
	if c.client != nil {
		c.client.Close()
	}
	for _, m := range c.Members {
		if m.client != nil {
			m.client.Close()
		}
	}
	for _, m := range c.Members {
		if err := m.close(); err != nil {
			c.t.Errorf("servertest: %v", err)
		}
	}
	if err := os.RemoveAll(c.dir); err != nil {
		c.t.Errorf("servertest: %v", err)
	}
	if c.t.Failed() && log != "" {
		c.t.Logf("servertest: the end of the server log:\n%s", log)
	}
}
