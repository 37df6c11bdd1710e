package consensus

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/server/drillpb"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const drillToken = "consensus-test-token"

// system is a cluster that accepts faults. Its members are identified by their positions.
type system struct {
	*cluster.Cluster
	t   *testing.T
	ids []uint64
}

// start starts a cluster, with additional flags for some members.
func start(t *testing.T, size int, flags map[int][]string) *system {
	if cluster.Server(t).IsEtcd() {
		t.Skip("etcd has no drills")
	}
	c := cluster.New(t, cluster.Config{Nodes: size, InMemory: true, Flags: []string{
		"--enable-drills", "--drills-token=" + drillToken, "--auto-leader-placement=false", "--initial-election-tick-advance=false",
	}})
	for i, n := range c.Nodes {
		n.Set(flags[i]...)
	}
	c.StartAll()
	return &system{Cluster: c, t: t, ids: c.MemberIDs()}
}

// inject replaces the faults of a member.
func (s *system) inject(member int, rules fault.Rules) {
	s.t.Helper()
	request := &drillpb.SetFaultsRequest{Rules: drillpb.FromRules(rules), TtlNs: int64(fault.MaxTTL)}
	s.retry(member, "accepts the faults", func(ctx context.Context, client *clientv3.Client) error {
		ctx = metadata.AppendToOutgoingContext(ctx, drillpb.TokenKey, drillToken)
		_, err := drillpb.NewDrillClient(client.ActiveConnection()).SetFaults(ctx, request)
		return err
	})
}

func (s *system) heal(members ...int) {
	s.t.Helper()
	for _, member := range members {
		s.inject(member, fault.Rules{})
	}
}

// cut returns the rules that drop all messages from and to the peers.
func (s *system) cut(peers ...int) (links []fault.Link) {
	for _, peer := range peers {
		links = append(links, fault.Link{Peer: s.ids[peer], In: true, Out: true, Drop: 1})
	}
	return links
}

// retry repeats a call to a member until it succeeds.
func (s *system) retry(member int, what string, call func(context.Context, *clientv3.Client) error) {
	s.t.Helper()
	node := s.Nodes[member]
	testkit.Eventually(s.t, node.Name+" "+what, func() bool {
		if !node.Running() {
			s.t.Fatalf("%s has exited", node.Name)
		}
		ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
		defer cancel()
		return call(ctx, s.Client(member)) == nil
	})
}

// elect makes a member the leader, and waits until all members have applied its log.
func (s *system) elect(member int) {
	s.t.Helper()
	testkit.Eventually(s.t, s.Nodes[member].Name+" leads", func() bool {
		leader := s.Leader()
		if leader != member {
			_, _ = s.Client(leader).MoveLeader(s.t.Context(), s.ids[member]) // a failure is retried
		}
		return leader == member
	})
	for i := range s.Nodes {
		s.Revision(i)
	}
}

func (s *system) follows(member, leader int) bool {
	status, err := s.Status(member)
	return err == nil && status.Leader == s.ids[leader]
}

func (s *system) metric(member int, name string) float64 {
	s.t.Helper()
	value, ok := s.Nodes[member].Metric(name)
	if !ok {
		s.t.Fatalf("%s has no metric %s", s.Nodes[member].Name, name)
	}
	return value
}

// appends returns how often the member's current process has synced entries to its WAL.
func (s *system) appends(member int) float64 {
	s.t.Helper()
	return s.metric(member, "etcd_disk_wal_fsync_duration_seconds_count")
}
