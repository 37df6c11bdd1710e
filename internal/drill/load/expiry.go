package load

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// AwaitExpiries grants a short lease through each member and abandons it. It returns when these leases have expired, and no other abandoned
// lease has outlived its TTL. It gives up on a lease that lasts for grace beyond its TTL. The result is the members that granted none.
func (l *Load) AwaitExpiries(ctx context.Context, grace time.Duration) (failed []string) {
	places := make([]int, len(l.cfg.Targets))
	var grants sync.WaitGroup
	for i, t := range l.cfg.Targets {
		grants.Go(func() { places[i] = l.abandonLease(ctx, t) })
	}
	grants.Wait()
	for i, t := range l.cfg.Targets {
		if places[i] < 0 {
			failed = append(failed, t.Name)
		}
	}
	began := l.rec.Now()
	for attempt := 0; ; attempt++ {
		waiting := false
		for place, lease := range l.rec.awaited(places, began) {
			if l.isGone(ctx, l.cfg.Targets[attempt%len(l.cfg.Targets)], lease.Key) {
				l.rec.Edit(func(h *history.History) { h.Leases[place].Expired = l.rec.Now() })
			} else if l.rec.Now() < began+lease.TTL+grace {
				waiting = true
			}
		}
		if !waiting || !wait(ctx, shortPace) {
			return failed
		}
	}
}

// abandonLease returns the place of a new lease with a key in the history, or -1.
func (l *Load) abandonLease(ctx context.Context, t Target) int {
	k := &keeper{load: l, client: l.newClientID()}
	for k.leases = 1; k.leases <= 3 && ctx.Err() == nil; k.leases++ {
		key := fmt.Sprintf("%slease/last-%d-%d", l.cfg.Prefix, k.client, k.leases)
		if lease, ok := k.grant(ctx, t, key, l.cfg.LeaseTTL/3); ok && lease.attached {
			l.rec.abandon(lease.place)
			return lease.place
		}
		wait(ctx, l.probeTimeout())
	}
	return -1
}

func (l *Load) isGone(ctx context.Context, t Target, key string) bool {
	ctx, cancel := context.WithTimeout(ctx, l.probeTimeout())
	defer cancel()
	op := &history.Op{Kind: history.Get, Key: key}
	_, err := do(ctx, t.Client, op)
	return err == nil && op.ModRevision == 0
}

func lastRenewal(l history.Lease) time.Duration {
	if n := len(l.Renewals); n > 0 {
		return l.Renewals[n-1].End
	}
	return l.Granted
}

// abandon notes that nobody will renew a lease, which has a key.
func (r *Recorder) abandon(place int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.abandoned = append(r.abandoned, place)
}

// awaited marks and returns the abandoned leases that are among the last ones or past their TTL, unless they are known to have expired.
// It omits leases that were renewed after the wait began: the load keeps abandoning leases, and if they never expire, they must not prolong it.
func (r *Recorder) awaited(last []int, began time.Duration) map[int]history.Lease {
	r.mu.Lock()
	defer r.mu.Unlock()
	leases := map[int]history.Lease{}
	for _, place := range r.abandoned {
		l := &r.h.Leases[place]
		isDue := slices.Contains(last, place) || lastRenewal(*l) <= began && r.Now() > lastRenewal(*l)+l.TTL
		if isDue && l.Expired == 0 {
			l.Awaited, leases[place] = true, *l
		}
	}
	return leases
}
