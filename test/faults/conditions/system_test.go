package conditions

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/mtls"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const rootPassword = "conditions"

// system is a cluster of QuorumKV or etcd with its clients.
type system struct {
	conditions
	sizes
	t       *testing.T
	bed     *testbed.Testbed
	cgroups map[*testbed.Member]*cluster.Cgroup
	tls     *tls.Config

	all  *clientv3.Client   // with all endpoints
	each []*clientv3.Client // with one member's endpoint

	retries atomic.Int64 // in the current step
	note    string       // about the current step
}

// newSystem lays out the hosts and members, and starts nothing.
func newSystem(t *testing.T, program cluster.Program, c conditions, cgroups *cluster.Cgroups) *system {
	s := &system{conditions: c, sizes: c.sizes(), t: t, cgroups: map[*testbed.Member]*cluster.Cgroup{}}
	config := testbed.Config{
		Plan: testbed.Plan{Members: c.Members}, MTU: hosts.LargeMTU, Layout: testbed.MachineDisk, LogDir: requestedLogDir(t),
		Cluster: cluster.Config{Program: program, Secure: c.Secure, Flags: []string{
			fmt.Sprint("--heartbeat-interval=", c.Heartbeat.Milliseconds()), fmt.Sprint("--election-timeout=", c.Election.Milliseconds()),
		}},
	}
	if c.BitsPerSecond > 0 || c.Loss > 0 {
		config.MTU = hosts.EthernetMTU
	}
	s.bed = newTestbed(t, config)
	if c.poorLinks() {
		s.bed.Shape(hosts.Link{Delay: c.RoundTrip / 2, BitsPerSecond: c.BitsPerSecond, Loss: c.Loss}, testbed.EveryLink)
	}
	if c.Secure {
		ca := mtls.NewCA(t)
		s.tls, _ = ca.Client("application") // no user has this name, so the clients need a password too
		for _, m := range s.bed.Members {
			m.Set(ca.MemberFlags(m.Name, m.Host.IP)...)
		}
	}
	for _, m := range s.bed.Members {
		if c.Volume > 0 {
			hosts.MountExt4(t, m.Dir, c.Volume)
		}
		if c.Tmpfs {
			hosts.MountTmpfs(t, m.Dir)
		}
		if c.Volume > 0 || c.Tmpfs {
			m.Unset("--disk-ballast-bytes") // the default is under test
		}
		if c.Memory > 0 {
			s.cgroups[m] = cgroups.Limit(m.Node, c.Memory)
		}
	}
	return s
}

// newTestbed lets the members exit, because both verdicts compare their exits with etcd's.
func newTestbed(t *testing.T, config testbed.Config) *testbed.Testbed {
	bed := testbed.New(t, config)
	for _, m := range bed.Members {
		m.MayExit()
	}
	return bed
}

// connect replaces the clients. They have clientv3's defaults, except that they find a restarted member within a second.
func (s *system) connect(ctx context.Context, user, password string) error {
	dial := func(members ...int) (client *clientv3.Client, err error) {
		config := clientv3.Config{
			Endpoints: s.bed.Cluster.Endpoints(members...), TLS: s.tls, Username: user, Password: password,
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
	each := make([]*clientv3.Client, s.Members)
	for i := 0; i < s.Members && err == nil; i++ {
		each[i], err = dial(i)
	}
	if err == nil {
		s.all, s.each = all, each
	}
	return err
}

// exited returns an error for each member that has ended although no step has stopped it.
func (s *system) exited() (err error) {
	for _, m := range s.bed.Exited() {
		reason := ""
		if g := s.cgroups[m]; g != nil {
			if kills, _ := g.OOMKills(); kills > 0 {
				reason = ": it was OOM-killed"
			}
		}
		err = errors.Join(err, fmt.Errorf("%s has exited%s", m.Name, reason))
	}
	return err
}

// startAll starts the members that are not running, and waits until all serve linearizable reads.
func (s *system) startAll(ctx context.Context) error {
	for _, m := range s.bed.Exited() {
		m.AwaitExit(time.Now(), testkit.Timeout)
	}
	for _, m := range s.bed.Members {
		if !m.Running() {
			m.Start()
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

// stop sends SIGTERM and waits for the exit. It does not fail the test.
func (s *system) stop(ctx context.Context, m *testbed.Member) error {
	if !m.Running() {
		return s.exited()
	}
	return m.StopBefore(ctx)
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
			status, err := s.each[leader].Status(ctx, s.bed.Cluster.Nodes[leader].ClientURL())
			if err != nil || status.Leader == status.Header.MemberId {
				return err
			}
		}
		return errors.New("no member is the leader")
	})
	return leader, err
}

func (s *system) name(member int) string { return s.bed.Cluster.Nodes[member].Name }

// requestedLogDir returns the directory for a test's server logs, or "" if the user has not asked for them.
func requestedLogDir(t *testing.T) string {
	if dir := *logDir; dir != "" {
		return dir + "/" + t.Name()
	}
	return ""
}
