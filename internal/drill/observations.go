package drill

import (
	"context"
	"errors"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/check"
)

// awaitObservations keeps the load running after the last fault, until it has seen what some guarantees need as evidence: leases that
// expire, a lock that changes hands, and a read after a transfer. The checks report what is still missing afterwards.
func (r *run) awaitObservations(ctx context.Context) error {
	if len(r.unrecovered) > 0 {
		return nil
	}
	r.show.phase("running the load after the last fault")
	if !r.scenario.Observes { // the user ends an observation
		if err := pass(ctx, r.options.Duration-calm-r.rec.Now()); err != nil {
			return err
		}
	}
	end := r.rec.Now() + calm
	if !r.etcd { // see the check of leases
		r.show.phase("waiting for abandoned leases to expire")
		margin := time.Second + 2*r.interval() // a request that begins after the deadline proves that the lease is overdue
		if failed := r.load.AwaitExpiries(ctx, check.ExpirySlack+margin); len(failed) > 0 && ctx.Err() == nil {
			r.note("No lease could be granted through %s after the last fault.", display.List(failed))
		}
	}
	_ = until(ctx, r.scaled(settleLimit), "transactions", func() bool { return r.rec.Totals().Transactions.AreEvidence() })
	return errors.Join(ctx.Err(), pass(ctx, end-r.rec.Now()))
}
