package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/fault"
)

// struck is what a round did, for the measurements.
type struck struct {
	number          int
	begun, finished bool
	what            string
	// whom the fault struck; the others have to go on.
	whom   []int
	leader int // before, -1 unknown
	next   int // the leader in the end, -1 unknown
	// struckAt is when the fault was in full effect, healing when its end began, over when it had ended, and well when all
	// members served again. votes is when a new member did, if there was one.
	begin, struckAt, healing, over, well, votes time.Duration
	kind                                        string // what is measured apart, within a scenario: "leader", "follower"

	// setupAt is when the round began to prepare its heavy client, and neighbor is what that client did.
	setupAt  time.Duration
	neighbor report.Neighbor
	// experience is what the client with all endpoints measured.
	experience experience
	// rejected is set if a full disk made the cluster reject writes.
	rejected bool
	// losesQuorum is set if the fault is meant to stop all writes.
	losesQuorum bool
	// cutOff is the side of a partition that cannot form a quorum, if the round has one.
	cutOff []int
	// noEffect is set if an Injector has failed to disturb any member.
	noEffect bool

	term         uint64        // of the leader before the fault
	injected     time.Duration // when an Injector reported success
	tookEffect   bool          // the round has seen the effect that it waits for
	failed       string        // why the round ended early, unless it was stopped
	lateRecovery error         // why the wait for the members' recovery ended
}

// round is one injection of a fault: what scenarios are written with. Whatever it does is undone by heal, and by the run in
// the end.
type round struct {
	*run
	struck
	number   int
	hold     time.Duration
	disabled []int // the members that the fault must keep from serving; see awaitEffect
	faults   []int // places in the history of the faults that are not over

	maxGap      time.Duration // see Scenario.maxGap
	releaseLock func()        // set by giveLockTo
}

// leader waits for a leader that answers for itself.
func (r *round) leader(ctx context.Context) (int, error) { return r.awaitLeader(ctx, -1) }

// awaitLeader waits until a member says that it leads and is not the one to leave out, in a term not older than any other
// that leads.
func (r *run) awaitLeader(ctx context.Context, not int) (leader int, err error) {
	err = until(ctx, r.scaled(20*time.Second), "a leader", func() bool {
		leader = r.leads(not)
		return leader >= 0
	})
	return leader, err
}

// leads is the member that leads as far as the newest polls say, -1 for none.
func (r *run) leads(not int) int {
	leader, _ := r.leaderAndTerm(not)
	return leader
}

func (r *run) leaderAndTerm(not int) (int, uint64) {
	looks := r.rec.Look()
	best, term := -1, uint64(0)
	for i, m := range r.members {
		p, done := looks[m.Name], r.done.get(i)
		eligible := i != not && !done.down && !done.paused
		claimsToLead := p.ID != 0 && p.Leader == p.ID
		if eligible && claimsToLead && p.Term >= term {
			best, term = i, p.Term
		}
	}
	return best, term
}

// others are all members but those.
func (r *run) others(than ...int) (rest []int) {
	for i := range r.members {
		if !slices.Contains(than, i) {
			rest = append(rest, i)
		}
	}
	return rest
}

// voters are all members that vote, but those.
func (r *run) voters(than ...int) []int { return r.others(slices.Concat(than, r.learners)...) }

// id is what a member calls itself. One that was replaced has another id than in the beginning.
func (r *run) id(i int) uint64 {
	if p := r.rec.Look()[r.members[i].Name]; p.ID != 0 {
		return p.ID
	}
	return r.members[i].ID
}

// begin starts the fault of the round, in the history and for the observer.
func (r *round) begin(what string, whom ...int) {
	now := r.rec.Now()
	if !r.begun {
		r.limitGaps(r.gapLimit(r.maxGap), fmt.Sprint("in round ", r.number))
		leader, term := r.leaderAndTerm(-1)
		r.struck = struck{
			number: r.number, begun: true, what: what, whom: whom, leader: leader, next: -1, begin: now, struckAt: now, kind: r.kind,
			losesQuorum: r.maxGap == unlimited, cutOff: r.cutOff,
		}
		r.term = term
	}
	f := history.Fault{At: now, Round: r.number, Members: r.some(whom), What: what}
	r.rec.Edit(func(h *history.History) {
		h.Faults = append(h.Faults, f)
		r.faults = append(r.faults, len(h.Faults)-1)
	})
	r.show.fault(what, f.Members)
	r.show.say("%s: %s", strings.Join(f.Members, ", "), what)
}

// phase shows the observer which step of the round is running.
func (r *round) phase(step string) {
	r.show.phase(fmt.Sprintf("round %d of %d: %s", r.number, r.options.Rounds, step))
}

// full notes that the fault is in full effect.
func (r *round) full() {
	if r.healing == 0 {
		r.struckAt = r.rec.Now()
	}
	if r.releaseLock != nil {
		r.releaseLock()
	}
}

func (r *run) some(members []int) (names []string) {
	for _, i := range members {
		names = append(names, r.members[i].Name)
	}
	return names
}

func (r *round) rule(ctx context.Context, i int, rules fault.Rules) error {
	r.done.set(i, func(c *condition) { c.ruled = true })
	if err := r.setFaults(ctx, i, rules); err != nil {
		return fmt.Errorf("set faults on %s: %w", r.members[i].Name, err)
	}
	return nil
}

// cut ends all traffic between the members of a side and the others, both ways, at both ends.
func (r *round) cut(ctx context.Context, side []int) error {
	return r.links(ctx, side, r.others(side...), fault.Link{In: true, Out: true, Drop: 1})
}

// isolate cuts each of some members off from every other one, at both ends.
func (r *round) isolate(ctx context.Context, members []int) error {
	for i := range r.members {
		var rules fault.Rules
		for _, peer := range r.others(i) {
			if slices.Contains(members, i) || slices.Contains(members, peer) {
				rules.Links = append(rules.Links, fault.Link{Peer: r.id(peer), In: true, Out: true, Drop: 1})
			}
		}
		if err := r.rule(ctx, i, rules); err != nil {
			return err
		}
	}
	r.full()
	return nil
}

// links puts a rule on the traffic of each member on one side with each on the other. In and Out are meant as the members
// of the first side see them.
func (r *round) links(ctx context.Context, one, other []int, l fault.Link) error {
	back := l
	back.In, back.Out = l.Out, l.In
	for _, side := range []struct {
		of, with []int
		rule     fault.Link
	}{{one, other, l}, {other, one, back}} {
		for _, i := range side.of {
			var rules fault.Rules
			for _, peer := range side.with {
				link := side.rule
				link.Peer = r.id(peer)
				rules.Links = append(rules.Links, link)
			}
			if err := r.rule(ctx, i, rules); err != nil {
				return err
			}
		}
	}
	r.full()
	return nil
}

func (r *round) kill(i int) error {
	r.done.set(i, func(c *condition) { c.down = true })
	defer r.full()
	return r.cluster.Processes().Kill(i)
}

// lose kills a member and deletes its data.
func (r *round) lose(i int) error {
	r.disabled = []int{i}
	if err := r.kill(i); err != nil {
		return err
	}
	r.done.set(i, func(c *condition) { c.lost = true })
	return r.cluster.Processes().Wipe(i)
}

func (r *round) pause(i int) error {
	r.disabled = []int{i}
	r.done.set(i, func(c *condition) { c.paused = true })
	defer r.full()
	return r.cluster.Processes().Pause(i)
}

// lastAndHeal lets the fault last for its planned time and until it has had its effect, and heals it.
func (r *round) lastAndHeal(ctx context.Context) error {
	if err := pass(ctx, r.hold); err != nil {
		return err
	}
	if err := r.awaitEffect(ctx); err != nil {
		return err
	}
	return r.heal(ctx)
}

// awaitWrite waits until a write has been acknowledged after a time, on any member.
func (r *round) awaitWrite(ctx context.Context, after time.Duration) error {
	return until(ctx, r.scaled(20*time.Second), "an acknowledged write", func() bool { return r.rec.Totals().LastWrite > after })
}

// heal undoes everything and waits until all members serve. A scenario calls it once it has seen the effect of its fault.
func (r *round) heal(ctx context.Context) error {
	r.beginRecovery()
	r.tookEffect = true
	r.healing = cmp.Or(r.healing, r.rec.Now())
	r.phase("removing the fault")
	if err := r.undo(ctx); err != nil {
		return err
	}
	r.over = r.rec.Now()
	r.ended()
	r.show.say("fault removed")
	return r.awaitRecovery(ctx, r.scaled(30*time.Second))
}

// beginRecovery ends the round's own limit for the write gap, unless the cluster first has to regain its quorum.
func (r *round) beginRecovery() {
	if !r.losesQuorum {
		r.limitGaps(r.overallGapLimit(), fmt.Sprint("after the fault of round ", r.number))
	}
}

func (r *round) awaitRecovery(ctx context.Context, limit time.Duration) error {
	if err := r.awaitWell(ctx, r.over, limit); err != nil {
		if ctx.Err() == nil {
			r.lateRecovery = err
		}
		return err
	}
	r.well, r.next = r.rec.Now(), r.leads(-1)
	r.limitGaps(r.overallGapLimit(), fmt.Sprint("after round ", r.number))
	r.show.say("all members recovered, %v after the fault was removed", (r.well - r.over).Round(time.Millisecond))
	return nil
}

// ended notes that the faults of the round are over.
func (r *round) ended() {
	now := r.rec.Now()
	r.rec.Edit(func(h *history.History) {
		for _, place := range r.faults {
			h.Faults[place].Until = now
		}
	})
	r.faults = nil
	r.show.fault("", nil)
}

// undo lets every member be as it was: rules go, processes run.
func (r *run) undo(ctx context.Context) error {
	for _, renewal := range r.renewals { // all at once, so that a silent member cannot prolong the faults of the others
		renewal.stop()
	}
	var errs []error
	for i := range r.members {
		errs = append(errs, r.undoOne(ctx, i))
	}
	return errors.Join(errs...)
}

func (r *run) undoOne(ctx context.Context, i int) error {
	was := r.done.get(i)
	if was.paused {
		if err := r.cluster.Processes().Continue(i); err != nil {
			return err
		}
		r.done.set(i, func(c *condition) { c.paused = false })
	}
	if was.down {
		start := history.Start{At: r.rec.Now(), Member: r.members[i].Name}
		r.rec.Edit(func(h *history.History) { h.Starts = append(h.Starts, start) })
		if err := r.start(i, was.lost); err != nil {
			return err
		}
		r.done.set(i, func(c *condition) { *c = condition{} }) // rules die with the process
	}
	if was.ruled && !was.down {
		if err := r.setFaults(ctx, i, fault.Rules{}); err != nil {
			return fmt.Errorf("clear the faults of %s: %w", r.members[i].Name, err)
		}
		r.done.set(i, func(c *condition) { c.ruled = false })
	}
	return nil
}

// start starts a member again, or another one in its place if its data is lost.
func (r *run) start(i int, lost bool) error {
	if !lost {
		return r.cluster.Processes().Start(i)
	}
	command, err := r.cluster.Processes().Replace(i)
	if err == nil {
		r.show.say("a new member replaces %s: %s", r.members[i].Name, command)
	}
	return err
}

// awaitWell waits until every member has answered a linearizable read that began after a time, and all follow one leader.
func (r *run) awaitWell(ctx context.Context, since, limit time.Duration) error {
	for i := range r.members {
		if err := r.awaitServing(ctx, i, since, limit); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) awaitServing(ctx context.Context, i int, since, limit time.Duration) error {
	return until(ctx, limit, r.name(i)+" to recover", func() bool {
		p := r.rec.Look()[r.name(i)]
		if p.At <= since || p.Error != "" || p.Leader == 0 {
			return false
		}
		asking, cancel := context.WithTimeout(ctx, r.scaled(time.Second))
		defer cancel()
		_, err := r.client(i).Get(asking, r.prefix)
		return err == nil
	})
}

// healAll is for the end, however it came: it has time of its own.
func (r *run) healAll() error {
	if r.external() {
		return nil // a round runs its own heal, and a fault stays open in the history unless the members have recovered
	}
	ctx, cancel := context.WithTimeout(context.Background(), healLimit)
	defer cancel()
	r.show.phase("removing all faults")
	err := until(ctx, healLimit, "all faults to be removed", func() bool { return r.undo(ctx) == nil })
	if err != nil {
		return errors.Join(err, r.undo(ctx))
	}
	r.allEnded()
	return nil
}

// allEnded notes that no fault is left.
func (r *run) allEnded() {
	now := r.rec.Now()
	r.rec.Edit(func(h *history.History) {
		for i := range h.Faults {
			if h.Faults[i].Until == 0 {
				h.Faults[i].Until = now
			}
		}
	})
	r.show.change(func(p *Progress) { p.Fault, p.Struck, p.Healed = "", nil, true }, "")
}
