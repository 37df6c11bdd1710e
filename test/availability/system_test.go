package availability

import (
	"cmp"
	"context"
	"crypto/tls"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/cluster"
	"github.com/quorumkv/quorumkv/test/haproxy"
	"github.com/quorumkv/quorumkv/test/hosts"
	"github.com/quorumkv/quorumkv/test/internal/mtls"
)

// normalSync is the speed of a healthy disk. The data is on a tmpfs, so that other users of the machine's disk have no effect.
const normalSync = 2 * time.Millisecond

// The roles at the start of the fault, as positions in system.members.
// Only the scenarios with setups have an observer, and only on QuorumKV.
const leader, follower, observer = 0, 1, 3

// system is a cluster of QuorumKV or etcd during one scenario.
type system struct {
	t            *testing.T
	cluster      *cluster.Cluster
	network      *hosts.Network
	members      []*member
	voterCount   int
	clientConfig clientv3.Config // of the load
	rootTLS      *tls.Config     // of all other clients
	ctlFlags     []string
	background   sync.WaitGroup // goroutines that end with t.Context

	load       *load
	leaders    *leaderObserver
	begin, end time.Time // of the fault
	failovers  []failover
	catchUp    catchUp
}

type member struct {
	*cluster.Node
	id        uint64
	host      *hosts.Host
	syncDelay *hosts.SyncDelay
	volume    *hosts.Volume // nil unless the scenario mounts volumes
}

func startSystem(t *testing.T, program cluster.Program, r *row) *system {
	s := &system{t: t, voterCount: r.members, network: hosts.NewNetwork(t, cmp.Or(r.mtu, hosts.EthernetMTU))}
	s.layOut(program, r.setups != "")
	if r.prepare != nil {
		r.prepare(s, program)
	}
	s.keepLogs()
	t.Cleanup(s.background.Wait)
	if r.roundTrip > 0 {
		s.network.SetAll(hosts.Link{Delay: r.roundTrip / 2})
	}
	s.cluster.StartAll()
	for i, id := range s.cluster.MemberIDs() {
		s.members[i].id = id
	}
	s.clientConfig.Endpoints, s.clientConfig.Logger = s.cluster.Endpoints()[:s.voterCount], zap.NewNop()
	s.clientConfig.DialTimeout = requestDeadline
	if *keepAlive {
		s.clientConfig.DialKeepAliveTime, s.clientConfig.DialKeepAliveTimeout = 10*time.Second, 2*time.Second
	}
	if *secure {
		s.enableAuth()
	}
	s.awaitServing()
	return s
}

func (s *system) layOut(program cluster.Program, withSetups bool) {
	config := cluster.Config{Nodes: s.voterCount, Program: program, Secure: *secure, Host: s.addHost}
	var ca *mtls.CA
	if *secure {
		ca = mtls.NewCA(s.t)
		s.rootTLS, s.ctlFlags = ca.Client("root")
		config.TLS = s.rootTLS
		s.clientConfig.TLS, _ = ca.Client("application") // no user has this name, so the load needs a password too
	}
	s.cluster = cluster.New(s.t, config)
	if withSetups && !program.IsEtcd() {
		s.cluster.Add("--join="+s.cluster.Nodes[0].ClientURL(), "--observer=true")
	}
	for i, m := range s.members {
		m.Node = s.cluster.Nodes[i]
		hosts.MountTmpfs(s.t, m.Dir)
		if withSetups {
			m.Set(haproxy.MemberFlag(s.t, m.host.IP))
		}
		if *secure {
			m.Set(ca.MemberFlags(m.Name, m.host.Name, s.sharedName())...)
		}
		if !program.IsEtcd() {
			m.Set("--disk-ballast-bytes=-1")
			if i < *mixed {
				m.Use(cluster.Program{Name: program.Name, Path: *oldServer})
			}
		}
	}
}

func (s *system) voters() []*member { return s.members[:s.voterCount] }

// sharedName is a DNS name for all voters.
func (s *system) sharedName() string {
	return "members-" + strings.ReplaceAll(s.network.Local.IP, ".", "-") + ".test"
}

func (s *system) addHost(string) cluster.Host {
	m := &member{host: s.network.Add()}
	s.network.Publish(m.host)
	m.syncDelay = hosts.DelaySyncs(s.t, m.host)
	m.syncDelay.Set(normalSync)
	s.members = append(s.members, m)
	return m.host.Host
}

func (s *system) enableAuth() {
	ctx, cancel := context.WithTimeout(s.t.Context(), testkit.Timeout)
	defer cancel()
	s.clientConfig.Username, s.clientConfig.Password = "root", "availability"
	client := s.cluster.Client(0)
	_, err := client.UserAdd(ctx, "root", s.clientConfig.Password)
	testkit.Must(s.t, err)
	_, err = client.UserGrantRole(ctx, "root", "root")
	testkit.Must(s.t, err)
	_, err = client.AuthEnable(ctx)
	testkit.Must(s.t, err)
}

// assignRoles moves the current leader to its position in s.members, and returns its term.
func (s *system) assignRoles() (term uint64) {
	node, term := s.cluster.LeaderAfter(0)
	i := slices.IndexFunc(s.members, func(m *member) bool { return m.Node == s.cluster.Nodes[node] })
	s.members[leader], s.members[i] = s.members[i], s.members[leader]
	return term
}

func (s *system) start(m *member) {
	s.saveServerLog(m)
	m.Start()
}

// heal removes all faults.
func (s *system) heal() {
	s.network.Reset()
	for _, m := range s.members {
		m.syncDelay.Set(normalSync)
		if m.volume != nil {
			m.volume.Reset()
		}
		switch {
		case m.Running():
			m.Continue()
		case m.Generation()%2 == 0:
			s.start(m)
		default:
			s.t.Fatalf("%s has exited although the scenario did not stop it", m.Name)
		}
	}
}

// awaitServing waits until every member serves linearizable reads. It uses new connections, which have no retransmission backoff.
func (s *system) awaitServing() {
	for _, m := range s.members {
		testkit.Eventually(s.t, m.Name+" serves reads", func() bool { return s.serves(m) })
	}
}

func (s *system) serves(m *member) bool {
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
	response, err := s.cluster.Client().Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	testkit.Must(s.t, err)
	return response.Kvs
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
