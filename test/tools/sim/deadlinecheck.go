package sim

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// deadlineChecker checks the steps by which lease deadlines survive a change of leader, whereas leaseChecker checks the outcome:
//
//   - Every quorum has a member whose deadline covers the last confirmed renewal.
//   - A member confirms renewals and responds to surveys only in a durable term, and confirms none of an earlier term afterwards.
//   - A survey keeps its index, and a member responds only after it has applied that index.
//   - A leader's deadline is not before the deadlines that a quorum has reported to it, nor before a renewal that it must know.
//
// Deadlines are in simulated time, and assume the fastest clock. They can therefore only grow while members keep them or pass them on.
type deadlineChecker struct {
	c        *checker
	surveys  map[messageID]leaseSurvey
	surveyed map[uint64]uint64 // by member: the last term in which it has responded to a survey
	reports  map[leaseTerm]*leaseReports
}

type leaseSurvey struct {
	life    int // a process on a replaced disk reuses IDs
	applied uint64
	leases  []int64
}

type leaseTerm struct {
	lease int64
	term  uint64
}

// leaseReports has the responses about one lease to the survey of a new leader.
type leaseReports struct {
	applied   uint64
	deadlines map[uint64]time.Duration // by member, the earliest
}

// deadlineRounding allows for the conversions between clocks.
const deadlineRounding = 10 * time.Microsecond

func newDeadlineChecker(c *checker) *deadlineChecker {
	return &deadlineChecker{c: c, surveys: map[messageID]leaseSurvey{}, surveyed: map[uint64]uint64{}, reports: map[leaseTerm]*leaseReports{}}
}

func (d *deadlineChecker) deadline(remaining time.Duration) time.Duration {
	return d.c.w.queue.now + d.c.w.hold.check.least(remaining)
}

// covers reports whether a deadline includes the last confirmed renewal of a lease.
func (d *deadlineChecker) covers(deadline time.Duration, h *heldLease) bool {
	return !h.granted || deadline+deadlineRounding >= h.sure+d.c.w.hold.check.least(h.ttl)
}

// knownToQuorums checks that the voters which have missed a lease's last renewal are no quorum. A member that is down, or has yet to apply
// the grant or the last membership change, resets its deadline before it responds to a survey.
func (d *deadlineChecker) knownToQuorums(h *heldLease) {
	members := d.c.model.members()
	missed := func(id uint64) bool {
		n := d.c.w.node(id)
		return n != nil && n.raft != nil && n.stat.Applied >= members.roster.Change &&
			slices.ContainsFunc(n.raft.Leases(), func(s raftnode.LeaseStatus) bool { return s.ID == h.id && !d.covers(d.deadline(s.Remaining), h) })
	}
	if voters := members.voters(); !h.gone && voters.Elect(missed) {
		d.c.w.violation("a quorum of %d does not know the confirmed renewal of lease %d that began at %v", voters, h.id, h.sure)
	}
}

func (d *deadlineChecker) confirms(n *node, m *peerpb.LeaseRoundAck) {
	d.c.terms.durableTerm(n, "confirms renewals", m.GetTerm(), 0)
	if later := max(d.surveyed[n.id], n.promise.term); m.GetTerm() < later && !n.mayBeRefused() {
		d.c.w.violation("node %d confirms renewals of term %d after it has responded in term %d", n.id, m.GetTerm(), later)
	}
}

func (d *deadlineChecker) asks(n *node, m *peerpb.LeaseSurvey) {
	id := idOf(m.GetId())
	first, repeated := d.surveys[id]
	if repeated && first.life == n.life && first.applied != m.GetApplied() {
		d.c.w.violation("node %d repeats a lease survey with index %d, which began with index %d", n.id, m.GetApplied(), first.applied)
	}
	d.surveys[id] = leaseSurvey{n.life, m.GetApplied(), slices.Clone(m.GetLeases())}
	if d.c.terms.leaders[m.GetTerm()].member != n.id {
		return
	}
	for _, lease := range m.GetLeases() {
		if key := (leaseTerm{lease, m.GetTerm()}); d.reports[key] == nil {
			d.reports[key] = &leaseReports{applied: m.GetApplied(), deadlines: map[uint64]time.Duration{}}
		}
	}
}

func (d *deadlineChecker) responds(n *node, m *peerpb.LeaseTable) {
	term, survey := m.GetTerm(), d.surveys[idOf(m.GetId())]
	d.c.terms.durableTerm(n, "responds to a lease survey", term, 0)
	d.surveyed[n.id] = max(d.surveyed[n.id], term)
	if applied := n.raft.Status().Applied; applied < survey.applied {
		d.c.w.violation("node %d responds at index %d to a lease survey of index %d", n.id, applied, survey.applied)
	}
	for i, ms := range m.GetRemaining()[:min(len(m.GetRemaining()), len(survey.leases))] {
		h := d.c.w.hold.check.leases[survey.leases[i]]
		if h == nil {
			continue // leaseChecker.ended reports it
		}
		d.knownToQuorums(h)
		deadline := d.deadline(min(time.Duration(ms)*time.Millisecond, h.ttl))
		if d.c.terms.leaders[term].member == n.id {
			if ms >= 0 {
				d.adopted(term, h, deadline)
			}
		} else if r := d.reports[leaseTerm{h.id, term}]; r != nil {
			if earlier, ok := r.deadlines[n.id]; !ok || deadline < earlier {
				r.deadlines[n.id] = deadline
			}
		}
	}
}

// adopted checks a deadline that the leader of a term passes on, or by which it has expired a lease.
func (d *deadlineChecker) adopted(term uint64, h *heldLease, deadline time.Duration) {
	leader := d.c.terms.leaders[term].member
	if term >= d.c.commits.term && !d.covers(deadline, h) { // a deposed leader does not know its successor's renewals
		d.c.w.violation("node %d leads term %d and ends lease %d of %v at %v, but a confirmed renewal began at %v",
			leader, term, h.id, h.ttl, deadline, h.sure)
	}
	r := d.reports[leaseTerm{h.id, term}]
	if r == nil {
		return // the lease was granted in this term, or the leader was the only voter
	}
	d.c.w.count.AdoptedDeadlines++
	covered := func(id uint64) bool {
		reported, ok := r.deadlines[id]
		return id == leader || ok && reported <= deadline+deadlineRounding
	}
	for _, members := range slices.Backward(d.c.model.memberships) { // the voters may have changed since the survey began
		if members.voters().Elect(covered) {
			return
		}
		if members.from <= r.applied {
			break
		}
	}
	d.c.w.violation("node %d leads term %d and ends lease %d at %v, which covers no quorum of the reported deadlines %v",
		leader, term, h.id, deadline, r.deadlines)
}
