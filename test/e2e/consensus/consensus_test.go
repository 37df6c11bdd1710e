package consensus

import (
	"context"
	"errors"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/fault"
)

// A former leader learns the new commit index while its WAL still has the entries that the new leader has overwritten. Its commit hint must
// not make a follower commit those entries.
func TestPartitionHealsWhileFormerLeaderCannotSync(t *testing.T) {
	t.Parallel()
	const leader, follower = 0, 1
	majority := []int{2, 3, 4}
	s := start(t, 5, map[int][]string{leader: {"--election-timeout=30s"}}) // it keeps accepting writes without a quorum
	lock := newLock(s)

	// The first user raises the cluster version, which enables commit hints.
	s.retry(leader, "adds a user", func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.UserAddWithOptions(ctx, "user", "", &clientv3.UserAddOptions{NoPassword: true})
		if errors.Is(err, rpctypes.ErrUserAlreadyExist) {
			return nil
		}
		return err
	})
	partition := s.cut(majority...)
	testkit.Eventually(t, "the leader is in the minority", func() bool {
		s.heal(leader, follower)
		s.elect(leader)
		s.inject(follower, fault.Rules{Links: partition})
		s.inject(leader, fault.Rules{Links: partition})
		return s.follows(leader, leader) && s.follows(follower, leader)
	})

	// Both store the entry of A. The leader stores one more, because a member sends hints to candidates with a shorter log.
	callOfA, _ := lock.propose(follower, "A")
	s.inject(follower, fault.Rules{Links: partition, BlockBulk: true})
	lock.propose(leader, "B")
	lock.try(majority[0], "C")

	// The former leader rejoins and stops its heartbeats, so the follower asks it for votes until the call of A ends.
	s.inject(leader, fault.Rules{Disk: fault.DiskStall})
	<-callOfA.Done()
	lock.checkResponses()

	s.heal(leader, follower)
	lock.checkMembers()
}

// A candidate crashes before its term and its last entry are durable. If it has led that term, it can win the term again with a shorter log,
// and two different entries then have the same index and term.
func TestCandidateCrashesBeforeItsTermIsDurable(t *testing.T) {
	t.Parallel()
	const (
		leader, candidate, voter = 0, 1, 2
		campaignsLate            = "--election-timeout=15s"
	)
	// A member stops campaigning when it detects a disk stall, which takes at least one heartbeat interval.
	s := start(t, 3, map[int][]string{candidate: {"--heartbeat-interval=3s", campaignsLate}})
	lock := newLock(s)
	s.elect(leader)

	// The entry of A is on the leader's disk and in the candidate's memory. The voter gets no entries.
	s.inject(voter, fault.Rules{BlockBulk: true})
	s.inject(candidate, fault.Rules{Disk: fault.DiskStall})
	_, cancel := lock.propose(leader, "A")
	cancel()

	// The leader's exit starts an election, in which both peers would vote for the candidate.
	s.Nodes[leader].Kill()
	s.Nodes[leader].Set(campaignsLate)
	s.Nodes[leader].Start()
	testkit.Eventually(t, "the former leader has restarted", func() bool {
		_, err := s.Status(leader)
		return err == nil
	})
	testkit.Eventually(t, "a new leader sends an entry, or the candidate gives up", func() bool {
		return s.appends(leader) > 0 || s.metric(candidate, "quorumkv_disk_stalls_total") > 0
	})
	s.KillAll()

	// The candidate campaigns for the same term again, and commits the entry of B with the voter.
	s.Nodes[candidate].Unset("--heartbeat-interval", "--election-timeout")
	s.Nodes[voter].Set(campaignsLate)
	s.Nodes[voter].Start()
	s.Nodes[candidate].Restart()
	lock.try(candidate, "B")

	// The next leader compares only the ends of the logs.
	s.Nodes[candidate].Kill()
	s.Nodes[leader].Unset("--election-timeout")
	s.Nodes[leader].Restart()
	s.Nodes[candidate].Restart()
	lock.checkMembers()
}
