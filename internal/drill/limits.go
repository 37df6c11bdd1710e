package drill

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/load"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

const (
	// MaxDuration limits Options.Duration and Options.Recovery of a drill with external faults.
	MaxDuration = time.Hour
	// DefaultRecovery is long enough for a reboot.
	DefaultRecovery = 5 * time.Minute
	// quotaMargin is far more than the load writes between two checks of the quota.
	quotaMargin = 512 << 10
	// etcdQuota is etcd's default. etcd 3.5 does not report its quota.
	etcdQuota = 2 << 30
	// defaultMemory is Options.Memory for a drill in a process of its own.
	defaultMemory = 500_000_000
)

// requestBudget is how many requests fit into Options.Memory, with their checks. Each member's watcher records every write again.
func (r *run) requestBudget() int {
	return cmp.Or(r.options.Memory, defaultMemory) / 500 / (len(r.members) + 3)
}

// interval is the time between two requests of a client.
func (r *run) interval() time.Duration { return time.Duration(r.pace.Load()) }

// intervalAt spreads the rest of the budget over the rest of the run. A drill that takes longer than planned always expects a further
// quarter of its time so far, so it slows down and never exhausts the budget.
func (r *run) intervalAt(now time.Duration, requests int) time.Duration {
	planned := min(r.expected()+time.Duration(r.options.Rounds)*r.options.Recovery, MaxDuration+DefaultRecovery)
	if !r.external() {
		planned = r.expected() * 5 / 4
	}
	senders, shortest := time.Duration(r.options.Clients+3*len(r.members)+load.TransactionSenders), interval
	if r.options.Rate > 0 {
		shortest = max(shortest, (senders+1)*time.Second/time.Duration(r.options.Rate)) // with the client that has all endpoints
	}
	left := max(r.requestBudget()-requests, r.requestBudget()/50)
	return max(shortest, r.interval(), max(planned-now, now/4)*senders/time.Duration(left))
}

// checkQuota returns an error if a member is close to quotaPercent of its quota. A member that does not respond is ignored.
func (r *run) checkQuota(ctx context.Context) error {
	for i, m := range r.members {
		asking, cancel := context.WithTimeout(ctx, r.scaled(time.Second))
		used, quota, err := apiext.QuotaUsed(asking, r.client(i).ActiveConnection())
		cancel()
		remedy := "compact the store"
		if quota == 0 && r.etcd {
			quota, remedy = cmp.Or(r.options.Quota, etcdQuota), "compact the store, or give etcd's quota with --quota-backend-bytes"
		}
		if err == nil && quota > 0 && used+quotaMargin > quota/100*quotaPercent {
			return fmt.Errorf("%s uses %d of %d MiB, and a drill stops before %d %% of the quota: %s", m.Name, used>>20, quota>>20, quotaPercent, remedy)
		}
	}
	return nil
}

// guardLimits slows the load before it fills the memory of this process, and aborts the drill before it fills the store.
func (r *run) guardLimits(ctx context.Context) {
	for pass(ctx, time.Second) == nil {
		r.pace.Store(int64(r.intervalAt(r.rec.Now(), r.rec.Totals().Requests())))
		r.load.SetInterval(r.interval())
		if err := r.checkQuota(ctx); err != nil {
			r.abort(abortError{err})
			r.stopRequests()
			return
		}
	}
}

// stopRequests ends the load, apart from its watchers and polls.
func (r *run) stopRequests() {
	r.loadEnded.CompareAndSwap(0, int64(r.rec.Now()))
	r.load.StopRequests()
}
