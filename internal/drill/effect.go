package drill

import (
	"context"
	"fmt"
	"slices"
	"time"

	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

// healthTimeout bounds one health check. A paused member never responds.
const healthTimeout = 500 * time.Millisecond

// scaled adapts a duration that suits the default election timeout of one second to a longer timeout.
func (r *run) scaled(d time.Duration) time.Duration {
	return time.Duration(float64(d) * max(1, r.election.Seconds()))
}

// awaitDuringFault waits for a condition, and gives up about 10 s after the planned end of the round's fault.
func (r *round) awaitDuringFault(ctx context.Context, what string, holds func() bool) error {
	end := r.struck.begin + max(r.hold+r.scaled(10*time.Second), r.scaled(15*time.Second))
	return until(ctx, max(0, end-r.rec.Now()).Truncate(time.Second), what, holds)
}

// awaitEffect keeps the fault until it has had its effect, so that a round cannot pass merely because nothing happened. If the leader is
// among the disabled members, the others must acknowledge a write under a new leader. Then exactly the members that can serve must
// report that they do.
func (r *round) awaitEffect(ctx context.Context) error {
	if len(r.disabled) == 0 {
		return nil
	}
	await := func(what string, holds func() bool) error { return r.awaitDuringFault(ctx, what, holds) }
	old := r.struck.leader
	quorum, deposed := len(r.voters(r.disabled...)) > len(r.voters())/2, slices.Contains(r.disabled, old)
	if quorum && deposed {
		if err := await("the fault to cause an election", func() bool { return r.leads(old) >= 0 }); err != nil {
			return err
		}
		elected := r.rec.Now()
		if err := await("a write under the new leader", func() bool { return r.rec.Totals().LastWrite > elected }); err != nil {
			return err
		}
	}
	for i, m := range r.members {
		want, outcome := true, "pass"
		if !quorum || slices.Contains(r.disabled, i) {
			want, outcome = false, "fail"
		}
		err := await(fmt.Sprintf("the health check of %s to %s during the fault", m.Name, outcome), func() bool {
			if !want && r.etcd {
				return true // etcd's health check does not detect all partial failures
			}
			// In a partial partition, another leader reaches other members.
			return r.reportsServing(ctx, i) == want || !deposed && r.leads(old) >= 0
		})
		if err != nil {
			return err
		}
	}
	r.tookEffect = true
	return nil
}

func (r *run) reportsServing(ctx context.Context, i int) bool {
	ctx, cancel := context.WithTimeout(ctx, r.scaled(healthTimeout))
	defer cancel()
	response, _ := healthpb.NewHealthClient(r.client(i).ActiveConnection()).Check(ctx, &healthpb.HealthCheckRequest{})
	return response.GetStatus() == healthpb.HealthCheckResponse_SERVING
}

// expectDelay lets d pass, and fails if a member serves a linearizable read meanwhile although the fault delays or drops its messages.
func (r *round) expectDelay(ctx context.Context, i int, d time.Duration) error {
	waiting, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	start := time.Now()
	if _, err := r.client(i).Get(waiting, r.prefix); err == nil && time.Since(start) < d {
		return fmt.Errorf("the fault had no effect: %s served a linearizable read within %v", r.members[i].Name, d)
	}
	<-waiting.Done()
	return ctx.Err()
}
