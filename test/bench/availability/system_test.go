package availability

import (
	"context"
	"crypto/tls"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/e2e/haproxy"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/mtls"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// normalSync is the speed of a healthy disk.
const normalSync = 2 * time.Millisecond

const rootPassword = "availability"

// The roles at the start of the fault, as numbers in steps and positions in system.Members.
// Only the scenarios with setups have an observer, and only on QuorumKV.
const leader, follower, observer = 0, 1, 3

// system is a cluster of QuorumKV or etcd during one scenario.
type system struct {
	*testbed.Testbed
	t            *testing.T
	voterCount   int
	secure       bool            // with mTLS and authentication
	clientConfig clientv3.Config // of the load
	rootTLS      *tls.Config     // of all other clients
	gatewayTLS   *tls.Config
	ctlFlags     []string
	background   sync.WaitGroup // goroutines that end with t.Context

	load       *load
	leaders    *leaderObserver
	begin, end time.Time // of the fault
	failovers  []failover
	catchUp    catchUp
}

func startSystem(t *testing.T, program cluster.Program, r *row) *system {
	s := &system{t: t, voterCount: r.members, secure: *secure}
	s.layOut(program, r.scenario)
	if r.prepare != nil {
		r.prepare(s, program)
	}
	t.Cleanup(s.background.Wait)
	if r.roundTrip > 0 {
		s.Shape(hosts.Link{Delay: r.roundTrip / 2}, testbed.EveryLink)
	}
	s.Start()
	s.clientConfig.Endpoints, s.clientConfig.Logger = s.Cluster.Endpoints()[:s.voterCount], zap.NewNop()
	s.clientConfig.DialTimeout = requestDeadline
	if *keepAlive {
		s.clientConfig.DialKeepAliveTime, s.clientConfig.DialKeepAliveTimeout = 10*time.Second, 2*time.Second
	}
	if s.secure {
		s.enableAuth()
	}
	s.awaitServing()
	return s
}

func (s *system) layOut(program cluster.Program, sc scenario) {
	config := testbed.Config{
		Plan:    testbed.Plan{Members: s.voterCount, Steps: testbed.MustParse(sc.steps)},
		Cluster: cluster.Config{Program: program, Secure: s.secure, InMemory: sc.layout == testbed.MachineDisk},
		MTU:     sc.mtu, DNS: true, NormalSync: normalSync, Layout: sc.layout, GracePeriod: sc.gracePeriod, LogDir: emptyLogDir(s.t),
	}
	testkit.Must(s.t, config.Plan.Validate())
	var ca *mtls.CA
	if s.secure {
		ca = mtls.NewCA(s.t)
		s.rootTLS, s.ctlFlags = ca.Client("root")
		config.Cluster.TLS, s.gatewayTLS = s.rootTLS, ca.Nameless()
		s.clientConfig.TLS, _ = ca.Client("application") // no user has this name, so the load needs a password too
	}
	s.Testbed = testbed.New(s.t, config)
	withSetups := sc.setups != ""
	if withSetups && !program.IsEtcd() {
		s.Add("--join="+s.Cluster.Nodes[0].ClientURL(), "--observer=true")
	}
	for _, m := range s.Members {
		if withSetups {
			m.Set(haproxy.MemberFlag(s.t, m.Host.IP))
		}
		if s.secure {
			m.Set(ca.MemberFlags(m.Name, m.Host.Name, s.sharedName())...)
		}
		if !program.IsEtcd() && !m.HasVolume() {
			m.Set("--disk-ballast-bytes=-1")
		}
	}
}

func (s *system) voters() []*testbed.Member { return s.Members[:s.voterCount] }

// sharedName is a DNS name for all voters.
func (s *system) sharedName() string {
	return "members-" + strings.ReplaceAll(s.Network.Local.IP, ".", "-") + ".test"
}

func (s *system) enableAuth() {
	ctx, cancel := context.WithTimeout(s.t.Context(), testkit.Timeout)
	defer cancel()
	s.clientConfig.Username, s.clientConfig.Password = "root", rootPassword
	client := s.Cluster.Client(0)
	_, err := client.UserAdd(ctx, "root", s.clientConfig.Password)
	testkit.Must(s.t, err)
	_, err = client.UserGrantRole(ctx, "root", "root")
	testkit.Must(s.t, err)
	_, err = client.AuthEnable(ctx)
	testkit.Must(s.t, err)
}

// heal removes all faults, and the delay between members.
func (s *system) heal() {
	s.Heal()
	for _, m := range s.Exited() {
		s.t.Fatalf("%s has exited although the scenario did not stop it", m.Name)
	}
}

// awaitServing waits until every member serves linearizable reads. It uses new connections, which have no retransmission backoff.
func (s *system) awaitServing() {
	for _, m := range s.Members {
		testkit.Eventually(s.t, m.Name+" serves reads", func() bool { return s.serves(m) })
	}
}

func (s *system) serves(m *testbed.Member) bool {
	client, err := cluster.NewSecureClient(s.rootTLS, m.ClientURL())
	if err != nil {
		return false
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
	defer cancel()
	_, err = client.Get(ctx, "any")
	return err == nil
}

// storedKeys returns the keys that a load has written, without their values.
func (s *system) storedKeys(prefix string) []*mvccpb.KeyValue {
	ctx, cancel := context.WithTimeout(s.t.Context(), testkit.Timeout)
	defer cancel()
	response, err := s.Cluster.Client().Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	testkit.Must(s.t, err)
	return response.Kvs
}
