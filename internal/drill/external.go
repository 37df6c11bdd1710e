package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// Injector causes a real fault from outside the members. Such a fault does not expire. Errors appear in the report.
type Injector interface {
	// Inject returns when the fault is in place.
	Inject(ctx context.Context, targets, others []Member) error
	// Heal is called after every Inject, also after one that failed or was canceled. It has its own timeout.
	Heal() error
}

// external reports whether the faults come from outside the drill, which then needs only the etcd API.
func (r *run) external() bool { return r.scenario.Observes || r.options.Injector != nil }

// Injectable reports whether the scenario accepts an Injector.
func (s Scenario) Injectable() bool { return s.targets != nil }

// withInjector returns the scenario with the same targets and thresholds, and with the fault of Options.Injector.
func (s Scenario) withInjector() Scenario {
	builtIn := s.marks
	s.Does = "Each round runs the operator's command against the leader, or a minority that includes it. Once these members fail requests " +
		"and a new leader has accepted writes, a second command removes the fault."
	s.NotProved = "That the cluster survives other faults. The drill sees only the effects of the commands."
	s.AllEndpoints, s.Rounds, s.strike, s.maxGap = true, 3, injectAndHeal, electionGap
	s.premises = slices.Concat([]premise{commandSucceeded, targetLed}, s.injected, s.lasting)
	s.marks = func(m *measured) []report.Mark { // etcd promises no time limits
		return slices.DeleteFunc(builtIn(m), func(k report.Mark) bool { return m.etcd && strings.HasPrefix(k.Bound, "<=") })
	}
	return s
}

func injectAndHeal(ctx context.Context, r *round) error {
	leader, err := r.leader(ctx)
	if err != nil {
		return err
	}
	app, err := r.startApplication(ctx, leader)
	if err != nil {
		return err
	}
	defer func() { r.noteExperience(fmt.Sprintf("Round %d: ", r.number), app.stop(ctx, r.struck.begin)) }()
	if r.scenario.partitions {
		defer r.giveLockTo(ctx, leader)()
	}
	targets, err := r.chooseTargets(ctx)
	if err != nil {
		return err
	}
	if r.kind = "minority"; r.scenario.partitions {
		r.cutOff = targets
	}
	errorsBefore := r.rec.Totals().Errors
	r.begin("target of --inject", targets...)
	err = r.holdInjected(ctx, targets)
	r.noEffect = ctx.Err() == nil && r.rec.Totals().Errors == errorsBefore

	r.beginRecovery()
	r.healing = r.rec.Now()
	r.phase("removing the fault")
	if healErr := r.options.Injector.Heal(); healErr != nil {
		r.note("The fault may still be active: %v.", healErr)
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		if err == nil || errors.Is(err, context.Canceled) {
			return abortError{healErr}
		}
		return abortError{fmt.Errorf("%w, and then %w", err, healErr)}
	}
	r.over = r.rec.Now()
	r.recoverBy = r.over + r.options.Recovery
	if err != nil {
		return err
	}
	r.phase(fmt.Sprintf("waiting up to %v for all members to recover", r.options.Recovery))
	if err := r.awaitRecovery(ctx, r.options.Recovery); err != nil {
		return err
	}
	r.ended() // only now, because a machine may still have been booting
	return nil
}

// chooseTargets returns targets whose loss the cluster tolerates. It chooses again if the leadership has moved during that check.
func (r *round) chooseTargets(ctx context.Context) ([]int, error) {
	for {
		leader, err := r.leader(ctx)
		if err != nil {
			return nil, err
		}
		targets := r.scenario.targets(r, leader)
		if err := r.tolerates(ctx, targets); err != nil || r.leads(-1) == leader {
			return targets, err
		}
	}
}

// holdInjected injects the fault, and keeps it until it has had its effect and the planned time has passed. The evidence comes from the
// history, because a restart may be over when its command returns.
func (r *round) holdInjected(ctx context.Context, targets []int) error {
	members := func(indexes []int) (list []Member) {
		for _, i := range indexes {
			list = append(list, r.members[i])
		}
		return list
	}
	if err := r.options.Injector.Inject(ctx, members(targets), members(r.others(targets...))); err != nil {
		return err
	}
	r.injected = r.rec.Now()
	r.full()
	r.phase("waiting for the effect of the fault")
	limit := max(r.scaled(15*time.Second), r.options.MaxGap+r.scaled(requestTimeout))
	err := until(ctx, limit, "the fault to take effect", func() (seen bool) {
		r.rec.Edit(func(h *history.History) {
			m := &measured{run: r.run, h: h}
			seen = m.resumed(r.struck) != forever && m.proves(r.struck, r.scenario.injected...)
		})
		return seen
	})
	if err != nil {
		return err
	}
	r.tookEffect = true
	r.full()
	r.phase("the fault is in effect")
	return pass(ctx, r.hold)
}
