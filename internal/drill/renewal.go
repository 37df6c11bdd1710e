package drill

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/fault"
)

const (
	// faultTTL is how long a member keeps fault rules that are not renewed. Expiry needs no quorum, login or connection, so it also
	// ends the faults that the drill cannot remove.
	faultTTL   = 5 * time.Second
	renewEvery = time.Second
)

// renewal keeps the fault rules of one member from expiring.
type renewal struct {
	stop context.CancelFunc
	done chan struct{}
}

// setFaults replaces the rules of a member, and renews them until the next call. Setting the same rules again works on every release, and
// on an isolated member, which verifies a valid login token locally.
func (r *run) setFaults(ctx context.Context, i int, rules fault.Rules) error {
	if old, ok := r.renewals[i]; ok {
		old.stop()
		<-old.done // a renewal in flight must not overtake this call
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	sent := time.Now()
	if err := r.cluster.SetFaults(ctx, i, rules, faultTTL); err != nil || rules.Empty() {
		return err
	}
	renewing, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	r.renewals[i] = renewal{stop, done}
	go func() {
		defer close(done)
		r.renew(renewing, i, rules, sent)
	}()
	return nil
}

// renew aborts the drill if the rules may have expired, because the round would then measure a cluster without the fault.
func (r *run) renew(ctx context.Context, i int, rules fault.Rules, sent time.Time) {
	for pass(ctx, renewEvery-time.Since(sent)) == nil {
		call, cancel := context.WithDeadline(context.Background(), sent.Add(faultTTL))
		sent = time.Now()
		err := r.cluster.SetFaults(call, i, rules, faultTTL)
		cancel()
		if err != nil && ctx.Err() == nil {
			r.abort(abortError{fmt.Errorf("the fault on %s could not be renewed: %w", r.name(i), err)})
			return
		}
	}
}
