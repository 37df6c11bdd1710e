package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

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
)

// requestBudget is how many requests fit into 500 MB, with their checks. Each member's watcher records every write again.
func (r *run) requestBudget() int { return 1_000_000 / (len(r.members) + 3) }

// interval is the time between two requests of a client. With external faults, it spreads the budget over the longest possible run.
func (r *run) interval() time.Duration {
	if !r.external() {
		return interval
	}
	longest := min(r.expected()+time.Duration(r.options.Rounds)*r.options.Recovery, MaxDuration+DefaultRecovery)
	senders, shortest := time.Duration(r.options.Clients+3*len(r.members)), interval
	if r.options.Rate > 0 {
		shortest = max(shortest, (senders+1)*time.Second/time.Duration(r.options.Rate)) // with the client that has all endpoints
	}
	return max(shortest, longest*senders/time.Duration(r.requestBudget()))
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

// guardLimits aborts the drill before it fills the store or the memory of this process.
func (r *run) guardLimits(ctx context.Context) {
	for pass(ctx, time.Second) == nil {
		err := r.checkQuota(ctx)
		if t := r.rec.Totals(); t.Writes+t.Reads+t.Errors > r.requestBudget()*11/10 {
			err = errors.New("the history has reached its memory limit: run a shorter drill")
		}
		if err != nil {
			r.abort(abortError{err})
			r.load.StopRequests()
			return
		}
	}
}
