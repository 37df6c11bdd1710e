package availability

import (
	"maps"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// leaderObserver polls the members for the leader of each term. The servers' own counters of leader changes do not survive a restart.
type leaderObserver struct {
	cluster   *cluster.Cluster
	firstTerm uint64

	mu      sync.Mutex
	leaders map[uint64]*cluster.Node // by term
}

func observeLeaders(s *system, term uint64) *leaderObserver {
	o := &leaderObserver{cluster: s.Cluster, firstTerm: term, leaders: map[uint64]*cluster.Node{term: s.Members[leader].Node}}
	for i, node := range s.Cluster.Nodes {
		client := pb.NewMaintenanceClient(s.Cluster.Client(i).ActiveConnection()) // clientv3's Status dials for each call
		s.background.Go(func() {
			for testbed.Sleep(s.t.Context(), 500*time.Millisecond) == nil {
				if status, err := client.Status(s.t.Context(), &pb.StatusRequest{}); err == nil && status.Leader == status.Header.MemberId {
					o.record(status.RaftTerm, node)
				}
			}
		})
	}
	return o
}

func (o *leaderObserver) record(term uint64, node *cluster.Node) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.leaders[term] = node
}

// await waits for a leader above the given term, and returns its term.
func (o *leaderObserver) await(above uint64) uint64 {
	node, term := o.cluster.LeaderAfter(above)
	o.record(term, o.cluster.Nodes[node])
	return term
}

// replaced reports whether the latest known leader differs from the first.
func (o *leaderObserver) replaced() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.leaders[slices.Max(slices.Collect(maps.Keys(o.leaders)))] != o.leaders[o.firstTerm]
}

// count returns how often another member has become the leader, and how far the term has advanced.
func (o *leaderObserver) count() (changes int, terms uint64) {
	lastTerm := o.await(0)
	o.mu.Lock()
	defer o.mu.Unlock()
	var sequence []*cluster.Node
	for _, term := range slices.Sorted(maps.Keys(o.leaders)) {
		sequence = append(sequence, o.leaders[term])
	}
	return len(slices.Compact(sequence)) - 1, lastTerm - o.firstTerm
}
