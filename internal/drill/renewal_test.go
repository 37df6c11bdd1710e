package drill

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/fault"
)

// injected is a cluster with the real injector of one member. A call with a fault arrives late, even if it is canceled.
type injected struct {
	Cluster
	*fault.Injector
	changes  atomic.Int32
	rejected atomic.Bool
}

func (c *injected) SetFaults(_ context.Context, _ int, rules fault.Rules, ttl time.Duration) error {
	if !rules.Empty() {
		time.Sleep(renewEvery * 9 / 10)
	}
	if c.rejected.Load() {
		return errors.New("invalid auth token")
	}
	_, err := c.Set(rules, ttl, nil)
	return err
}

// stalledForAMinute returns a round whose fault has lasted for many times its TTL, and the context that an abort ends.
func stalledForAMinute(t *testing.T) (*round, *injected, context.Context) {
	r, _ := newRound(3)
	c := &injected{Cluster: r.cluster}
	c.Injector = fault.NewInjector(func(fault.Change) { c.changes.Add(1) })
	ctx, abort := context.WithCancelCause(t.Context())
	r.cluster, r.abort = c, abort
	testkit.Must(t, r.rule(ctx, 0, fault.Rules{Disk: fault.DiskStall}))
	testkit.Must(t, pass(ctx, time.Minute+renewEvery/2))
	if !c.Active() || c.changes.Load() != 1 {
		t.Errorf("active = %t after %d logged changes, want one uninterrupted fault", c.Active(), c.changes.Load())
	}
	return r, c, ctx
}

func TestRenewalDoesNotOvertakeRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, c, ctx := stalledForAMinute(t)
		testkit.Must(t, r.undo(ctx))
		testkit.Must(t, pass(ctx, 2*renewEvery))
		if c.Active() {
			t.Error("the fault is active after its removal")
		}
	})
}

func TestFaultExpiresWhenTheLoginDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, c, ctx := stalledForAMinute(t)
		c.rejected.Store(true)
		time.Sleep(faultTTL)
		if err := context.Cause(ctx); c.Active() || err == nil || !strings.Contains(err.Error(), "could not be renewed: invalid auth token") {
			t.Errorf("active = %t, reason for the abort: %v", c.Active(), err)
		}
	})
}

func TestWriteGapAbortsTheDrill(t *testing.T) {
	for name, tc := range map[string]struct {
		scenario       Scenario
		processes      Processes
		recovering     bool
		election, want time.Duration // want is 0 for no abort
	}{
		"threshold":         {scenario: failover, want: 3500 * time.Millisecond},
		"scaled threshold":  {scenario: slowNetwork, election: 4 * time.Second, want: 8 * time.Second},
		"no threshold":      {scenario: noisyNeighbor, want: 5 * time.Second},
		"intended outage":   {scenario: majorityDown},
		"after the fault":   {scenario: failover, recovering: true, want: 3500 * time.Millisecond},
		"after a handover":  {scenario: handover, recovering: true, want: 3500 * time.Millisecond},
		"regaining quorum":  {scenario: majorityDown, recovering: true},
		"temporary cluster": {scenario: failover, processes: mortal{}},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, c := newRound(3)
			ctx, abort := context.WithCancelCause(t.Context())
			r.scenario, r.maxGap, r.election, r.abort, c.processes = tc.scenario, tc.scenario.maxGap, tc.election, abort, tc.processes
			r.begin("fault")
			if tc.recovering {
				r.beginRecovery()
			}
			go r.guardWrites(ctx)
			for range 20 {
				testkit.Must(t, pass(ctx, time.Second))
				r.rec.End(&history.Op{Kind: history.Put, Outcome: history.OK})
			}
			var gap time.Duration
			if last := time.Now(); pass(ctx, time.Minute) != nil {
				gap = time.Since(last)
			}
			if gap < tc.want || gap > tc.want+lookEvery {
				t.Errorf("%s: aborted after %v without a write, want %v", name, gap, tc.want)
			}
		})
	}
}
