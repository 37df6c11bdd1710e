package conditions

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/cluster"
	"github.com/quorumkv/quorumkv/test/hosts"
	"github.com/quorumkv/quorumkv/test/internal/mtls"
)

const rootPassword = "conditions"

// system is a cluster of QuorumKV or etcd with its clients.
type system struct {
	conditions
	sizes
	t       *testing.T
	cluster *cluster.Cluster
	cgroups map[*cluster.Node]*cluster.Cgroup
	tls     *tls.Config
	logDir  string // empty: the server logs are not kept

	all  *clientv3.Client   // with all endpoints
	each []*clientv3.Client // with one member's endpoint

	retries atomic.Int64 // in the current step
	note    string       // about the current step
}

// newSystem lays out the hosts and members, and starts nothing.
func newSystem(t *testing.T, program cluster.Program, c conditions, cgroups *cluster.Cgroups) *system {
	s := &system{conditions: c, sizes: c.sizes(), t: t, logDir: requestedLogDir(t), cgroups: map[*cluster.Node]*cluster.Cgroup{}}
	mtu := hosts.LargeMTU
	if c.bitsPerSecond > 0 || c.loss > 0 {
		mtu = hosts.EthernetMTU
	}
	network := hosts.NewNetwork(t, mtu)
	addresses := map[string]string{}
	config := cluster.Config{
		Nodes: c.members, Program: program, Secure: c.secure,
		Flags: []string{
			fmt.Sprint("--heartbeat-interval=", c.heartbeat.Milliseconds()), fmt.Sprint("--election-timeout=", c.election.Milliseconds()),
		},
		Host: func(name string) cluster.Host {
			h := network.Add()
			addresses[name] = h.IP
			return h.Host
		},
	}
	if c.secure {
		ca := mtls.NewCA(t)
		s.tls, _ = ca.Client("application") // no user has this name, so the clients need a password too
		config.NodeFlags = func(name string) []string { return ca.MemberFlags(name, addresses[name]) }
	}
	s.cluster = cluster.New(t, config)
	if c.poorLinks() {
		network.SetAll(hosts.Link{Delay: c.roundTrip / 2, BitsPerSecond: c.bitsPerSecond, Loss: c.loss})
	}
	for _, n := range s.cluster.Nodes {
		if c.volume > 0 {
			hosts.MountExt4(t, n.Dir, c.volume)
		}
		if c.tmpfs {
			hosts.MountTmpfs(t, n.Dir)
		}
		if c.volume > 0 || c.tmpfs {
			n.Unset("--disk-ballast-bytes") // the default is under test
		}
		if c.memory > 0 {
			s.cgroups[n] = cgroups.Limit(n, c.memory)
		}
	}
	return s
}

// connect replaces the clients. They have clientv3's defaults, except that they find a restarted member within a second.
func (s *system) connect(ctx context.Context, user, password string) error {
	dial := func(members ...int) (client *clientv3.Client, err error) {
		config := clientv3.Config{
			Endpoints: s.cluster.Endpoints(members...), TLS: s.tls, Username: user, Password: password,
			DialTimeout: s.requestTimeout, Logger: zap.NewNop(),
			DialOptions: []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
				MinConnectTimeout: s.requestTimeout,
			})},
		}
		err = s.await(ctx, "connect", func(context.Context) error {
			if client, err = clientv3.New(config); err == nil {
				s.t.Cleanup(func() { client.Close() })
			}
			return err
		})
		return client, err
	}
	all, err := dial()
	each := make([]*clientv3.Client, s.members)
	for i := 0; i < s.members && err == nil; i++ {
		each[i], err = dial(i)
	}
	if err == nil {
		s.all, s.each = all, each
	}
	return err
}

// exited returns an error for each member that has ended although no step has stopped it.
func (s *system) exited() (err error) {
	for _, n := range s.cluster.Nodes {
		if n.Generation()%2 == 0 || n.Running() {
			continue
		}
		reason := ""
		if g := s.cgroups[n]; g != nil {
			if kills, _ := g.OOMKills(); kills > 0 {
				reason = ": it was OOM-killed"
			}
		}
		err = errors.Join(err, fmt.Errorf("%s has exited%s", n.Name, reason))
	}
	return err
}

// startAll starts the members that are not running, and waits until all serve linearizable reads.
func (s *system) startAll(ctx context.Context) error {
	for _, n := range s.cluster.Nodes {
		if !n.Running() {
			s.start(n)
		}
	}
	if s.all == nil {
		if err := s.connect(ctx, "", ""); err != nil {
			return err
		}
	}
	for i := range s.each {
		if err := s.awaitRead(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

func (s *system) start(n *cluster.Node) {
	if n.Generation()%2 == 1 {
		n.AwaitExit(time.Now(), testkit.Timeout) // it has exited by itself
	}
	s.saveLog(n)
	n.Start()
}

// stop sends SIGTERM and waits for the exit. Unlike [cluster.Node.Stop], it does not fail the test.
func (s *system) stop(ctx context.Context, n *cluster.Node) error {
	if !n.Running() {
		return s.exited()
	}
	n.Terminate()
	for n.Running() {
		if err := sleep(ctx, 20*time.Millisecond); err != nil {
			return fmt.Errorf("%s is still running after SIGTERM: %w", n.Name, err)
		}
	}
	n.AwaitExit(time.Now(), testkit.Timeout)
	return nil
}

func (s *system) awaitRead(ctx context.Context, member int) error {
	return s.await(ctx, "linearizable read on "+s.name(member), func(ctx context.Context) error {
		_, err := s.each[member].Get(ctx, "any")
		return err
	})
}

func (s *system) leader(ctx context.Context) (leader int, err error) {
	err = s.await(ctx, "find the leader", func(ctx context.Context) error {
		for leader = range s.each {
			status, err := s.each[leader].Status(ctx, s.cluster.Nodes[leader].ClientURL())
			if err != nil || status.Leader == status.Header.MemberId {
				return err
			}
		}
		return errors.New("no member is the leader")
	})
	return leader, err
}

func (s *system) name(member int) string { return s.cluster.Nodes[member].Name }

// requestedLogDir returns the directory for a test's server logs, or "" if the user has not asked for them.
func requestedLogDir(t *testing.T) string {
	if dir := os.Getenv(logsEnv); dir != "" {
		return dir + "/" + t.Name()
	}
	return ""
}

// saveLog appends the server log of a member's last process to its file, if the logs are to be kept.
func (s *system) saveLog(n *cluster.Node) {
	dir := s.logDir
	if dir == "" {
		return
	}
	testkit.Must(s.t, os.MkdirAll(dir, 0o755))
	file, err := os.OpenFile(dir+"/"+n.Name+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	testkit.Must(s.t, err)
	defer file.Close()
	for _, line := range n.Log(1 << 20) {
		fmt.Fprintln(file, line)
	}
}
