package availability

import (
	"context"
	"math"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const (
	leaseTTL        = 10 * time.Second
	leasesPerMember = 3
	reopenDelay     = 200 * time.Millisecond // after a watch is canceled
)

// placeStreams calls open until the client's round-robin balancer has put one stream on each member. The client may move them later.
// open must close its stream unless claim returns a member.
func (l *load) placeStreams(members []*testbed.Member, open func(claim claimFunc)) {
	vacant := map[uint64]*testbed.Member{}
	for _, m := range members {
		vacant[m.ID] = m
	}
	testkit.Eventually(l.t, "a stream on each member", func() bool {
		open(func(id uint64) *testbed.Member {
			defer delete(vacant, id)
			return vacant[id]
		})
		return len(vacant) == 0
	})
}

// A claimFunc returns the member with an ID, or nil if that member already has its stream.
type claimFunc func(id uint64) *testbed.Member

// holdLeases keeps one new lease alive through each member.
func (l *load) holdLeases(members []*testbed.Member) {
	ctx, cancel := context.WithTimeout(l.t.Context(), testkit.Timeout)
	defer cancel()
	var leases []clientv3.LeaseID
	for range members {
		lease, err := l.client.Grant(ctx, int64(leaseTTL.Seconds()))
		testkit.Must(l.t, err)
		leases = append(leases, lease.ID)
	}
	l.placeStreams(members, func(claim claimFunc) {
		lessor := clientv3.NewLease(l.client)
		renewals, err := lessor.KeepAlive(l.t.Context(), leases[0])
		testkit.Must(l.t, err)
		last := <-renewals
		if last == nil || claim(last.MemberId) == nil {
			lessor.Close()
			return
		}
		leases = leases[1:]
		go func() {
			defer lessor.Close()
			for last = range renewals {
			}
			l.recordLeaseLoss(last.MemberId)
		}()
	})
}

// openWatches opens one watch on each member.
func (l *load) openWatches(members []*testbed.Member, requireLeader bool) {
	ctx := l.t.Context()
	if requireLeader {
		ctx = clientv3.WithRequireLeader(ctx)
	}
	l.placeStreams(members, func(claim claimFunc) {
		watcher := clientv3.NewWatcher(l.client)
		responses := watcher.Watch(ctx, l.prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		m := claim((<-responses).Header.GetMemberId())
		if m == nil {
			watcher.Close()
			return
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.history.watches = append(l.history.watches, watch{origin: m.Name, requireLeader: requireLeader})
		go l.follow(ctx, watcher, responses, len(l.history.watches)-1)
	})
}

// follow records the events of a watch, and reopens the watch when it is canceled, as an application would.
func (l *load) follow(ctx context.Context, watcher clientv3.Watcher, responses clientv3.WatchChan, index int) {
	defer watcher.Close()
	for last := int64(0); ; {
		for response := range responses {
			for _, e := range response.Events {
				last = e.Kv.ModRevision
				l.recordEvent(index, last)
			}
		}
		l.recordWatchEnd()
		if testbed.Sleep(ctx, reopenDelay) != nil {
			return
		}
		responses = watcher.Watch(ctx, l.prefix, clientv3.WithPrefix(), clientv3.WithRev(last+1))
	}
}

func (l *load) recordEvent(index int, revision int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := &l.history.watches[index]
	w.events = append(w.events, event{revision: revision, received: time.Now()})
}

func (l *load) recordWatchEnd() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.watchEnds++
}

func (l *load) recordLeaseLoss(member uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.leaseLosses = append(l.history.leaseLosses, leaseLoss{time.Now(), member})
}

// watchedRevision returns the revision that all watches have reached.
func (l *load) watchedRevision() int64 {
	revision := int64(math.MaxInt64)
	for _, w := range l.snapshot().watches {
		if len(w.events) == 0 {
			return 0
		}
		revision = min(revision, w.events[len(w.events)-1].revision)
	}
	return revision
}
