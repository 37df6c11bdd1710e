package drill

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

var observe = Scenario{
	Name: "observe", Title: "Observation", Short: "run the load and the checks while you cause a fault",
	Does: "The drill injects nothing. It runs its load until --duration ends or the operator presses Enter, and records a disturbance " +
		"whenever a member fails requests, the leader changes or writes pause.",
	Proves:    "No acknowledged write was lost during the observed disturbances.",
	NotProved: "That your fault took effect.",
	Marks:     []string{"all members recover within --recovery-timeout"},
	Observes:  true, AllEndpoints: true, Rounds: 1, Hold: 10 * time.Minute,
	strike: func(ctx context.Context, r *round) error {
		leader, err := r.leader(ctx)
		if err != nil {
			return err
		}
		app, err := r.startApplication(ctx, leader)
		if err != nil {
			return err
		}
		defer func() { r.noteExperience("", app.stop(ctx, 0)) }()
		o := observation{run: r.run, leader: leader, term: r.rec.Look()[r.name(leader)].Term, quietAt: r.rec.Now()}
		return o.watch(ctx)
	},
	marks: func(m *measured) []report.Mark {
		return []report.Mark{none("members that did not recover", len(m.others(m.serving...)), "Every member must serve again at the end.")}
	},
}

// observation turns what the clients see into rounds. A round is a disturbance: it lasts from the first symptom until none is left.
type observation struct {
	*run
	leader  int
	term    uint64
	quietAt time.Duration // until when all members are known to have served
	current []string      // the symptoms at the last look
	seen    []string      // all symptoms of the open round
	failing []string      // the members that failed at the last look
}

func (o *observation) watch(ctx context.Context) error {
	o.show.phase("observing: cause the fault now, and press Enter to finish")
	end, finish := o.rec.Now()+o.options.Duration, o.options.Finish
	for o.rec.Now() < end || len(o.current) > 0 && o.rec.Now() < end+o.options.Recovery {
		if o.rec.Now() >= end {
			o.show.phase(fmt.Sprintf("waiting up to %v for all members to recover", o.options.Recovery))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-finish:
			end, finish = min(end, o.rec.Now()), nil
		case <-time.After(100 * time.Millisecond):
		}
		o.look()
	}
	o.unrecovered = o.failing
	return nil
}

// symptoms also updates the leader and the failing members. served is the last time at which all members acknowledged writes.
func (o *observation) symptoms() (symptoms []string, served time.Duration) {
	now, totals, polls := o.rec.Now(), o.rec.Totals(), o.rec.Look()
	o.failing, served = nil, now
	for _, name := range o.names() {
		m := totals.Members[name]
		served = min(served, m.LastWrite)
		switch {
		case polls[name].Error != "":
			symptoms, o.failing = append(symptoms, name+" does not respond"), append(o.failing, name)
		case m.LastError > 0 && m.LastWrite < m.LastError+time.Second:
			symptoms, o.failing = append(symptoms, name+" fails requests"), append(o.failing, name)
		}
	}
	if now-totals.LastWrite > o.scaled(gapShown)+o.interval() {
		symptoms = append(symptoms, "writes pause")
	}
	if leader := o.leads(-1); leader >= 0 && polls[o.name(leader)].Term > o.term {
		o.leader, o.term = leader, polls[o.name(leader)].Term
		symptoms = append(symptoms, "a leader is elected")
	}
	return symptoms, served
}

func (o *observation) look() {
	leader, previous := o.leader, o.current
	var served time.Duration
	if o.current, served = o.symptoms(); len(previous) == 0 {
		if len(o.current) == 0 {
			o.quietAt = max(o.quietAt, served)
			return
		}
		o.rounds, o.seen = append(o.rounds, struck{number: len(o.rounds) + 1, begin: o.quietAt, leader: leader}), nil
		o.rec.Edit(func(h *history.History) {
			h.Faults = append(h.Faults, history.Fault{At: o.quietAt, Round: len(o.rounds)})
		})
	}
	s := &o.rounds[len(o.rounds)-1]
	for _, symptom := range o.current {
		if !slices.Contains(o.seen, symptom) {
			o.seen = append(o.seen, symptom)
			o.show.say("%s", symptom)
		}
	}
	s.what, s.next = strings.Join(o.seen, ", "), o.leader
	if len(o.current) == 0 {
		o.quietAt = o.rec.Now()
		s.over, s.well, s.finished = o.quietAt, o.quietAt, true
		o.show.say("all members serve again, after %s", display.Delay(s.over-s.begin))
	}
	o.show.fault(strings.Join(o.current, ", "), nil)
	o.rec.Edit(func(h *history.History) {
		f := &h.Faults[len(h.Faults)-1]
		f.What, f.Until, f.Members = "disturbed", s.over, slices.Compact(slices.Sorted(slices.Values(append(f.Members, o.failing...))))
	})
}
