package sim

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// After the phases of faults the operator makes order: whoever runs is a member, and whoever is a member runs, and is where the list says.

// mendEvery is how often he looks.
const mendEvery = time.Second

// mend corrects what the steps have left behind, until it is in order.
func (o *operator) mend() {
	o.repairing = o.w.failure == "" && !o.ordered()
	if o.repairing {
		o.mendOnce()
		o.w.queue.after(mendEvery, o.mend)
	}
}

// awaitConvergence runs the healed cluster until it has converged. A change of members that was requested during the faults may take
// effect after the operator has found everything in order, so the checks continue.
func (w *world) awaitConvergence() {
	w.runUntil(w.queue.now+w.opt.Heal, func() bool {
		if o := w.operator; o != nil && !o.repairing && !o.ordered() {
			o.mendOnce()
		}
		return w.converged()
	})
}

func (o *operator) mendOnce() {
	v := o.newest()
	if v == nil || o.pending() {
		return
	}
	for _, n := range o.w.nodes {
		member := slices.ContainsFunc(v.Members, func(m apply.Member) bool { return m.ID == n.id })
		if !member && (!v.Roster.WasRemoved(n.id) || !o.reaches(n, v)) {
			o.w.leave(n)
			return
		}
	}
	for _, m := range v.Members {
		switch n := o.w.node(m.ID); {
		case n == nil:
			o.ask(o.anyone(), &apply.Change{Kind: apply.RemoveMember, Member: m.ID}, nil)
			return
		case !slices.Contains(m.PeerURLs, n.url):
			o.update(o.anyone(), m.ID, n.url, nil)
			return
		}
	}
}

// reaches tells whether a node knows where a member is: nobody else would tell it of its removal.
func (o *operator) reaches(n *node, v *apply.View) bool {
	return n.raft == nil || slices.ContainsFunc(v.Members, func(m apply.Member) bool {
		other := o.w.node(m.ID)
		return other != nil && slices.Contains(n.peers.of(m.ID), other.url)
	})
}

// pending tells whether a request may still have an effect.
func (o *operator) pending() bool {
	return slices.ContainsFunc(o.changes, func(r *memberRequest) bool { return r.open(o.w.queue.now) })
}

// ordered tells whether the members are those that run, and the last change is settled.
func (o *operator) ordered() bool {
	v := o.newest()
	return v != nil && (v.Roster.Change == 0 || v.Roster.Settled) && len(v.Members) == len(o.w.nodes) &&
		!slices.ContainsFunc(v.Members, func(m apply.Member) bool {
			n := o.w.node(m.ID)
			return n == nil || !slices.Contains(m.PeerURLs, n.url)
		})
}

// converged tells whether all nodes have done what they must after healing.
func (w *world) converged() bool {
	return (w.operator == nil || w.operator.ordered()) && w.check.converged()
}

// changeLimit is how long a change may take on a healthy cluster, also one that has to wait for a member to be ready.
const changeLimit = 8 * time.Second

// mostVoters are left for the trials, which expect an odd number.
const mostVoters = 5

// tidy leaves 1, 3 or 5 members, all of which vote.
func (o *operator) tidy() {
	w := o.w
	for w.failure == "" {
		v := o.newest()
		voters := len(v.Members)
		learner := o.random(isLearner)
		c := &apply.Change{Kind: apply.PromoteMember, Member: learner}
		switch {
		case voters%2 == 0 || voters > mostVoters:
			c.Kind = apply.RemoveMember
			if learner == 0 {
				c.Member = o.random(isVoter)
			}
		case learner == 0:
			return
		}
		o.insistUntil(c)
		w.within(changeLimit+fullLimit, func() bool { return o.ordered() && w.settled() }, "a change of members, and the nodes do not agree")
	}
}

// retryDelay lets simulated time pass between two attempts. A node with a full queue refuses a request at once, and would never get to
// drain that queue.
const retryDelay = time.Millisecond

// insistUntil asks for a change until the members show it.
func (o *operator) insistUntil(c *apply.Change) {
	done := func() bool {
		v := o.newest()
		at := slices.IndexFunc(v.Members, func(m apply.Member) bool { return m.ID == c.Member })
		return at < 0 || c.Kind == apply.PromoteMember && !v.Members[at].Learner
	}
	answered := true
	o.w.within(changeLimit, func() bool {
		if answered && !done() {
			answered = false
			o.ask(o.anyone(), c, func(error) { o.w.queue.after(retryDelay, func() { answered = true }) })
		}
		return done()
	}, "a healthy cluster, and a change of members did not come about")
}
