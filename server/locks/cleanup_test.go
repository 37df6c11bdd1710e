package locks

import (
	"context"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func (s *queueStore) checkKeys(t *testing.T, want ...string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := s.keys(); !slices.Equal(got, want) {
		t.Errorf("the queue is %v, want %v", got, want)
	}
}

// interceptNextTxn sets beforeTxn for one transaction.
func (s *queueStore) interceptNextTxn(f func(context.Context) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beforeTxn = func(ctx context.Context) error {
		s.mu.Lock()
		s.beforeTxn = nil
		s.mu.Unlock()
		return f(ctx)
	}
}

// Lease 2 waits behind lease 1 and cancels its call. The cleanup is delayed while the queue changes.
func TestLateCleanup(t *testing.T) {
	setup := func(t *testing.T) (s *queueStore, l *lockServer, cleanUp func()) {
		s, l = newLock(t)
		testkit.Must(t, (<-lock(t.Context(), l, 1)).err)
		ctx, cancel := context.WithCancel(t.Context())
		abandoned := lock(ctx, l, 2)
		s.await(t, "the call waits", func() bool { return s.watches == 1 })
		arrived := make(chan struct{})
		delay, resume := context.WithCancel(t.Context())
		s.interceptNextTxn(func(context.Context) error {
			close(arrived)
			<-delay.Done()
			return nil
		})
		cancel()
		<-arrived
		return s, l, func() { resume(); <-abandoned }
	}
	t.Run("the retry holds the lock", func(t *testing.T) {
		s, l, cleanUp := setup(t)
		unlock(t, l, "n/1")
		testkit.Must(t, (<-lock(t.Context(), l, 2)).err)
		lock(t.Context(), l, 3)
		s.await(t, "a rival waits", func() bool { return s.watches == 2 })
		cleanUp()
		s.checkKeys(t, "n/2", "n/3")
	})
	t.Run("the retry waits", func(t *testing.T) {
		s, l, cleanUp := setup(t)
		retry := lock(t.Context(), l, 2)
		s.await(t, "the retry waits", func() bool { return s.watches == 2 })
		cleanUp()
		unlock(t, l, "n/1")
		checkBare(t, (<-retry).err, "mutex: session is expired")
		s.checkKeys(t)
	})
	t.Run("the retry waits with a new key", func(t *testing.T) {
		s, l, cleanUp := setup(t)
		unlock(t, l, "n/2")
		lock(t.Context(), l, 2)
		s.await(t, "the retry waits", func() bool { return s.watches == 2 })
		cleanUp()
		s.checkKeys(t, "n/1", "n/2")
	})
}

// The call is canceled after its first transaction was applied, and before the response.
func TestCancelDuringJoin(t *testing.T) {
	for _, tc := range []struct {
		name   string
		holder string
		lease  int64
		want   []string
	}{
		{"free lock", "", 1, []string{"n/1"}},
		{"free lock without a lease", "", 0, nil},
		{"held by the same lease", "n/1", 1, []string{"n/1"}},
		{"held by another lease", "n/1", 2, []string{"n/1"}},
		{"held through a nested name", "n/m/1", 1, []string{"n/m/1"}},
		{"another lock is held", "n0/1", 1, []string{"n0/1", "n/1"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s, l := newLock(t)
			ctx, cancel := context.WithCancel(t.Context())
			s.mu.Lock()
			if tc.holder != "" {
				s.change(func() { s.put(&pb.PutRequest{Key: []byte(tc.holder), Lease: 1}) })
			}
			s.afterTxn = func(*pb.TxnRequest) { cancel() }
			s.mu.Unlock()
			checkStatus(t, (<-lock(ctx, l, tc.lease)).err, status.FromContextError(context.Canceled).Err())
			s.checkKeys(t, tc.want...)
		})
	}
}

// A transaction that still waits for a leader must not acquire the lock for a client that has given up.
func TestCanceledJoinIsWithdrawn(t *testing.T) {
	s, l := newLock(t)
	l.queues.patience = testkit.Timeout
	ctx, cancel := context.WithCancel(t.Context())
	s.interceptNextTxn(func(txn context.Context) error {
		cancel()
		select {
		case <-txn.Done():
		case <-time.After(testkit.Timeout / 4):
		}
		return txn.Err()
	})
	<-lock(ctx, l, 1)
	s.checkKeys(t)
}

func TestLeaderSurvivesFailedValueChange(t *testing.T) {
	s, e := newElection(t)
	testkit.Must(t, (<-campaign(t.Context(), e, 1, "a")).err)
	s.interceptNextTxn(func(context.Context) error { // the join succeeds, and the change of the value fails
		s.interceptNextTxn(func(context.Context) error { return rpctypes.ErrGRPCNoSpace })
		return nil
	})
	checkBare(t, (<-campaign(t.Context(), e, 1, "b")).err, rpctypes.ErrorDesc(rpctypes.ErrGRPCNoSpace))
	s.checkKeys(t, "n/1")
}
