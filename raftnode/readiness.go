package raftnode

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// What the leader knows of other members before it changes who votes.

// progress is where the leader's log ended an election timeout ago, up to two: whoever has all of that keeps up.
type progress struct {
	term         uint64
	then, lately uint64
	at           time.Duration
}

// noteProgress follows the log's end.
func (n *Node) noteProgress(now time.Duration) {
	p := &n.progress
	switch {
	case !n.leads():
	case p.term != n.term:
		*p = progress{term: n.term, then: n.lastIndex(), lately: n.lastIndex(), at: now}
	case now-p.at >= n.cfg.electionTimeout():
		p.then, p.lately, p.at = p.lately, n.lastIndex(), now
	}
}

// unhealthy refuses a change for which too few voters are alive.
func (n *Node) unhealthy() error {
	if !n.live.conclusive() {
		return errNotYet
	}
	return ErrUnhealthy
}

// keepsUp tells whether a member is alive and stores what it is sent: it has all that the leader's log had an election timeout ago. One whose disk
// hangs, or that is far behind, answers as well, and would hold up all writes if a quorum needed it.
func (n *Node) keepsUp(id uint64) bool {
	if id == n.self.Member {
		return true
	}
	match := uint64(0)
	n.raw.WithProgress(func(member uint64, _ raft.ProgressType, pr tracker.Progress) {
		if member == id {
			match = pr.Match
		}
	})
	return n.live.alive(id) && (n.progress.term != n.term || match >= n.progress.then) // a new leader knows nothing of the time before
}

// ready tells whether a learner can vote without harm: its directory speaks for it, it has what the others have, and has come to the same
// history with it.
func (n *Node) ready(id uint64, waited time.Duration) error {
	notYet := ErrLearnerNotReady
	if waited < readyPatience {
		notYet = errNotYet
	}
	seat, ok := n.view.Roster.Seat(id)
	if !ok || seat.Incarnation == [16]byte{} || n.progress.term != n.term || !n.keepsUp(id) {
		return notYet
	}
	if !n.agrees(seat) {
		n.histories.wanted = max(seat.Since, 1) // 0 for the first members
		return notYet
	}
	return nil
}

// agrees tells whether a learner has come to the same history as the others since it was added. Each comparison takes a moment: while one is
// under way the last one counts, if the learner was ready after it.
func (n *Node) agrees(s apply.Seat) bool {
	c, h := n.view.Check, &n.histories
	if hash, reported := c.Reported(s.Member); c.Decided && reported {
		return c.Index > s.Since && hash == c.Verdict
	}
	_, before := n.readySince[s.Member]
	underWay := c.Index != h.seen.Index || n.env.Clock.Now()-h.at < n.cfg.questions(readyPatience)
	return before && underWay && !c.Disputed()
}

func (n *Node) learners() (count int) {
	for _, s := range n.view.Roster.Seats {
		if s.Aim == apply.AimLearner && !n.mem.voters().Has(s.Member) {
			count++
		}
	}
	return count
}

// resign hands leadership over before this node is removed or votes no more: its successor makes the change.
func (n *Node) resign() error {
	c := &n.changes
	switch next := c.waiting[0].ID; {
	case n.transfer != nil:
		return errNotYet
	case c.resigned == next:
		return ErrUnhealthy // nobody has taken over
	default:
		c.resigned = next
	}
	n.TransferLeadership(0, func(error) {})
	return errNotYet
}
