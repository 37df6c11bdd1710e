package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// etcd's tests in tests/integration run its server inside the test, so they cannot be run on QuorumKV as they are (package etcdtests runs those
// that can). The tests in this file and in reconfigure_test.go ask for the same, and have its names. They pass on etcd, too.

// lenient lets etcd change members in the first five seconds of a cluster. QuorumKV always does, and warns that the flag has no effect.
const lenient = "--strict-reconfig-check=false"

// TestClusterAPI has the cases of integration/clientv3/cluster_test.go. Each leaves the cluster as it was.
func TestClusterAPI(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Flags: []string{lenient, "--max-learners=2"}})
	follower := c.Client(c.Followers()[0]) // which has to ask the leader
	ctx, cancel := context.WithTimeout(t.Context(), 2*memberPatience)
	defer cancel()
	nobody := func() []string { return []string{fmt.Sprintf("http://127.0.0.1:%d", cluster.ReservePort(t))} }
	list := func(t *testing.T) []*pb.Member {
		t.Helper()
		r, err := follower.MemberList(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return r.Members
	}
	find := func(t *testing.T, id uint64) *pb.Member {
		t.Helper()
		members := list(t)
		i := slices.IndexFunc(members, func(m *pb.Member) bool { return m.ID == id })
		if i < 0 {
			t.Fatalf("member %x is not in %v", id, members)
		}
		return members[i]
	}
	learner := func(t *testing.T) *clientv3.MemberAddResponse {
		t.Helper()
		r, err := follower.MemberAddAsLearner(ctx, nobody())
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	remove := func(t *testing.T, id uint64) {
		t.Helper()
		if _, err := follower.MemberRemove(ctx, id); err != nil {
			t.Error(err)
		}
	}
	// refused compares texts as well: etcd's own tests do, and so do tools.
	refused := func(t *testing.T, err error, want error) {
		t.Helper()
		if err == nil || !errors.Is(err, want) || !strings.Contains(err.Error(), want.Error()) {
			t.Errorf("%v, want %v", err, want)
		}
	}

	t.Run("MemberList", func(t *testing.T) {
		if members := list(t); len(members) != 3 {
			t.Errorf("%v", members)
		}
	})
	t.Run("MemberAdd", func(t *testing.T) {
		urls := nobody()
		r, err := follower.MemberAdd(ctx, urls)
		if err != nil || !slices.Equal(r.Member.PeerURLs, urls) || r.Member.IsLearner || len(r.Members) != 4 {
			t.Fatalf("%v, %v", r, err)
		}
		remove(t, r.Member.ID)
	})
	t.Run("MemberAddWithExistingURLs", func(t *testing.T) {
		_, err := follower.MemberAdd(ctx, list(t)[0].PeerURLs)
		refused(t, err, rpctypes.ErrPeerURLExist)
	})
	t.Run("MemberAddForLearner", func(t *testing.T) {
		r := learner(t)
		learners := 0
		for _, m := range r.Members {
			if m.IsLearner {
				learners++
			}
		}
		if !r.Member.IsLearner || learners != 1 {
			t.Errorf("%v", r)
		}
		remove(t, r.Member.ID)
	})
	t.Run("MemberUpdate", func(t *testing.T) {
		m, urls := list(t)[0], nobody()
		for _, to := range [][]string{urls, m.PeerURLs} {
			if _, err := follower.MemberUpdate(ctx, m.ID, to); err != nil {
				t.Fatal(err)
			}
			if now := find(t, m.ID); !slices.Equal(now.PeerURLs, to) || now.IsLearner {
				t.Errorf("%v, want %v", now, to)
			}
		}
	})
	t.Run("MemberUpdateLearner", func(t *testing.T) {
		id, urls := learner(t).Member.ID, nobody()
		if _, err := follower.MemberUpdate(ctx, id, urls); err != nil {
			t.Fatal(err)
		}
		if now := find(t, id); !slices.Equal(now.PeerURLs, urls) || !now.IsLearner {
			t.Errorf("%v, want a learner at %v", now, urls)
		}
		remove(t, id)
	})
	t.Run("MemberAddUpdateWrongURLs", func(t *testing.T) {
		for _, url := range []string{
			"://127.0.0.1:2379", "mailto://127.0.0.1:2379", "http://127.0.0.1", "http://127.0.0.1:2379/path", "127.0.0.1:1234", "localhost:1234",
		} {
			if r, err := follower.MemberAdd(ctx, []string{url}); err == nil {
				t.Errorf("%s was added: %v", url, r)
			}
			if r, err := follower.MemberUpdate(ctx, 0, []string{url}); err == nil {
				t.Errorf("%s was taken: %v", url, r)
			}
		}
	})
	t.Run("MemberPromote", func(t *testing.T) { // the rest of it is TestReconfigure/LearnerPromoted
		id := learner(t).Member.ID
		_, err := follower.MemberPromote(ctx, id)
		refused(t, err, rpctypes.ErrMemberLearnerNotReady)
		remove(t, id)
	})
	t.Run("MemberPromoteMemberNotLearner", func(t *testing.T) {
		for _, m := range list(t) {
			_, err := follower.MemberPromote(ctx, m.ID)
			refused(t, err, rpctypes.ErrMemberNotLearner)
		}
	})
	t.Run("MemberPromoteMemberNotExist", func(t *testing.T) {
		_, err := follower.MemberPromote(ctx, 1)
		refused(t, err, rpctypes.ErrMemberNotFound)
	})
	t.Run("ConcurrentRemoveMember", func(t *testing.T) { // of integration/cluster_test.go, and so is the next
		id := learner(t).Member.ID
		var errs [2]error
		var both sync.WaitGroup
		for i := range errs {
			both.Go(func() { _, errs[i] = c.Client(i).MemberRemove(ctx, id) })
		}
		both.Wait()
		for _, err := range errs {
			if err != nil && !errors.Is(err, rpctypes.ErrMemberNotFound) {
				t.Error(err)
			}
		}
		if errs[0] != nil && errs[1] != nil {
			t.Error("nobody removed it")
		}
	})
	t.Run("ConcurrentMoveLeader", func(t *testing.T) {
		id, leader := learner(t).Member.ID, c.Client(c.Leader())
		var moving sync.WaitGroup
		moving.Go(func() {
			attempt, end := context.WithTimeout(ctx, 5*time.Second)
			defer end()
			if _, err := leader.MoveLeader(attempt, id); err == nil {
				t.Error("a learner was to lead")
			}
		})
		remove(t, id)
		moving.Wait()
	})
	t.Run("MaxLearnerInCluster", func(t *testing.T) {
		first, second := learner(t).Member.ID, learner(t).Member.ID
		_, err := follower.MemberAddAsLearner(ctx, nobody())
		refused(t, err, rpctypes.ErrTooManyLearners)
		r, err := follower.MemberAdd(ctx, nobody())
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range []uint64{r.Member.ID, first, second} {
			remove(t, id)
		}
	})
	t.Run("MemberRemove", func(t *testing.T) {
		ids := c.MemberIDs()
		gone := c.Followers()[1] // not the one that is asked
		remove(t, ids[gone])
		if members := list(t); len(members) != 2 || slices.ContainsFunc(members, func(m *pb.Member) bool { return m.ID == ids[gone] }) {
			t.Errorf("%v", members)
		}
		if exit := c.Nodes[gone].AwaitExit(time.Now(), exitPatience); exit.Code != 0 {
			t.Errorf("the removed member ended with %d", exit.Code)
		}
	})
}
