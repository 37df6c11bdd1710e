package servertest

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/crypto/bcrypt"

	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server"
	"github.com/quorumkv/quorumkv/server/internal/testhook"
	"github.com/quorumkv/quorumkv/server/port"
)

// Member is one server. Its name, ID, URL, client and data stay the same across restarts.
type Member struct {
	Name string // m1, m2 and so on
	ID   uint64 // the member ID, as in response headers
	URL  string // the client URL, of the form http://127.0.0.1:port; it serves gRPC and HTTP

	cluster        *Cluster
	cfg            server.Config
	clients, peers *heldPort
	faults         *fault.Injector
	side           int // of the partitions; members reach each other if it is equal
	client         *clientv3.Client
	server         *server.Embedded // nil while the member is stopped
}

// Client returns a client that is connected to this member only. It is closed when the test ends. While the member is stopped, calls wait
// for its restart or for the end of their context.
func (m *Member) Client() *clientv3.Client { return m.client }

// Stop shuts the member down, and does nothing if it is stopped. A leader does not transfer its leadership first, so the others notice
// the loss by their election timeout, as after a crash. For a planned failover, call MoveLeader on the leader's client before Stop.
//
// The member's ports stay reserved, and reset every connection until Restart.
func (m *Member) Stop() {
	m.cluster.t.Helper()
	m.cluster.check(m.stop())
}

// Restart starts the member again with its data, and stops it first if it is running. If the member can reach a quorum, Restart waits
// until the member has caught up. Otherwise it returns at once, so that a test can restart a stopped cluster one member at a time.
func (m *Member) Restart() {
	c := m.cluster
	c.t.Helper()
	c.check(m.stop())
	c.check(m.start())
	if slices.Contains(c.quorum(), m) {
		c.check(m.waitReady())
	}
}

func (m *Member) listen() (err error) {
	m.faults = fault.NewInjector(func(fault.Change) {})
	if m.clients, err = holdPort(); err != nil {
		return err
	}
	m.URL = m.clients.urls()[0].String()
	m.peers, err = holdPort()
	return err
}

func (m *Member) configure(initial []server.InitialMember, token string, changes []func(*server.Config)) error {
	m.cfg = server.DefaultConfig()
	m.cfg.HeartbeatInterval, m.cfg.ElectionTimeout = 25*time.Millisecond, 500*time.Millisecond
	m.cfg.DiskBallastBytes, m.cfg.BcryptCost = -1, uint(bcrypt.MinCost)
	place := func(cfg *server.Config) {
		cfg.Name, cfg.DataDir = m.Name, filepath.Join(m.cluster.dir, m.Name)
		// The held ports replace these listeners. With port 0, a new single member does not wait for peers of an earlier cluster.
		cfg.ListenClientURLs, cfg.ListenPeerURLs = []url.URL{anyPort}, []url.URL{anyPort}
		cfg.AdvertiseClientURLs, cfg.AdvertisePeerURLs = m.clients.urls(), m.peers.urls()
		cfg.InitialCluster, cfg.InitialClusterToken = slices.Clone(initial), token
		cfg.InitialClusterState, cfg.Join = server.ClusterStateNew, nil
	}
	place(&m.cfg)
	for _, change := range changes {
		change(&m.cfg)
	}
	want := m.cfg
	if place(&want); !reflect.DeepEqual(want, m.cfg) {
		return errors.New("a configure function changed the name, the data directory, a client or peer URL, or how the cluster is " +
			"bootstrapped: use server.Start to choose these yourself")
	}
	return nil
}

func (m *Member) start() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	ctx = testhook.With(ctx, testhook.Hooks{
		Listeners:    map[string][]*port.Listener{"listen-client-urls": {m.clients.lend()}, "listen-peer-urls": {m.peers.lend()}},
		Faults:       m.faults,
		NoHandover:   true,
		SegmentBytes: segmentBytes,
	})
	if m.server, err = server.Start(ctx, m.cfg, m.cluster.logger(m.Name)); err != nil {
		return fmt.Errorf("start member %s: %w", m.Name, err)
	}
	if m.ID == 0 { // other goroutines of the test may read it during a restart
		m.ID = m.server.ID()
	}
	return nil
}

func (m *Member) waitReady() error {
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	return m.server.WaitReady(ctx)
}

func (m *Member) running() bool { return m.server != nil && m.server.Err() == nil }

func (m *Member) stop() error {
	if m.server == nil {
		return nil
	}
	err := m.server.Close()
	m.server = nil
	m.clients.refuse()
	m.peers.refuse()
	m.cluster.dialer.awaitDisconnect(m.clients.listener.Addr().String())
	if err != nil && !errors.Is(err, raftnode.ErrRemoved) { // a test may remove members
		return fmt.Errorf("member %s failed: %w", m.Name, err)
	}
	return nil
}

func (m *Member) close() error {
	err := m.stop()
	m.faults.Close()
	m.clients.close()
	m.peers.close()
	return err
}
