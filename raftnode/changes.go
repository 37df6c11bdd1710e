package raftnode

import (
	"errors"
	"slices"
	"time"

	"go.etcd.io/raft/v3"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// Members are changed one at a time, by the leader:
//
//  1. It proposes nothing else until it has applied all of its log. So it checks the change against the very state in which the change will
//     be applied, and none that is in the log is ever refused.
//  2. It proposes the change. A quorum of the old members commits it, and each node that applies it has the new members.
//  3. It proposes the settling entry, which changes nothing, and all others behind it. A quorum of the new members commits that. Only then
//     does a quorum of them know on disk that the change is committed: the change is settled. Who asked is answered, who was removed is
//     told, and the next change may begin.
//
// A leader that finds a change in its log that is not settled settles it.
type changes struct {
	waiting []askedChange // oldest first
	// index is that of the entry proposed last, 0 before there was one. Of a change id is the command's; a settling entry and one that raises
	// the level have none.
	index uint64
	id    apply.RequestID

	// resigned is the change for which this node has handed leadership over, or tried to: its successor is to make it.
	resigned apply.RequestID

	held  time.Duration // since when other proposals wait for the end of the log; 0: they do not
	rests time.Duration // until when none are held back again

	looked lookup // the last one
}

// lookup asks the state whether it has seen a command before: it may come twice, or long after its member has started again.
type lookup struct {
	id    apply.RequestID
	after uint64 // the last entry applied when it was asked
	done  bool
	seen  bool
}

// askedChange is a command that asks for a change of members.
type askedChange struct {
	queued
	change *apply.Change // nil for what waits here only until all members understand it: other URLs of a member, users
	came   time.Duration
}

const (
	// maxChanges may wait on the leader.
	maxChanges = 64
	// maxMembers is how many there may be, voters and learners together: each remembers all others, and keeps streams to them.
	maxMembers = 64
	// changeRest is how long others go first after they were held back in vain.
	changeRest = time.Second
	// readyPatience is how long a promotion waits for a member that is nearly ready.
	readyPatience = 2 * time.Second
)

// errNotYet says that a change has to wait a moment.
var errNotYet = errors.New("not yet")

// changeMembers does the next step of a change, if there is one to do. It tells whether other proposals may go.
func (n *Node) changeMembers() (othersGo bool) {
	c := &n.changes
	now := n.env.Clock.Now()
	switch {
	case n.phase() != running || n.newLeader():
		return true
	case n.raw.BasicStatus().RaftState != raft.StateLeader: // since the last turn, and raft has forgotten what the others have
		return true
	case c.index > n.applied:
		return c.id == apply.RequestID{} // nothing is proposed beside a change
	case !n.view.Settled():
		return n.proposeChange(apply.Command{})
	}
	for len(c.waiting) > 0 {
		asked := c.waiting[0]
		if n.outdated(asked, now) {
			c.waiting = c.waiting[1:]
			continue
		}
		if !n.leases.Settled() || now < c.rests {
			break
		}
		err := n.understood(asked.Request)
		if err == nil && asked.change != nil {
			err = n.admits(asked, now-asked.came)
		}
		if errors.Is(err, errNotYet) {
			break
		}
		switch {
		case err != nil:
			n.refuseChange(asked.queued, err)
		case asked.change == nil:
			n.enqueue(asked.queued)
		case n.applied < n.lastIndex() || !n.lookUp(asked.ID):
			return n.waitForLog(now)
		case !c.looked.seen:
			c.held = 0
			return n.proposeChange(n.firstOf(asked))
		}
		c.held = 0
		c.waiting = c.waiting[1:]
	}
	c.held = 0
	return true
}

// firstOf is the command to propose for a change: another one if a new member is to vote before the old one goes.
func (n *Node) firstOf(asked askedChange) apply.Command {
	r := n.replacementFor(asked.change)
	if r == 0 {
		return asked.Command
	}
	first := apply.Change{Kind: apply.PromoteMember, Member: r}
	return apply.Command{ID: n.nextID(), Request: n.view.ByMember(first.Request())}
}

// outdated tells whether nobody waits for a change any more, or it was carried out already and this is another copy.
func (n *Node) outdated(asked askedChange, now time.Duration) bool {
	member := slices.ContainsFunc(n.view.Members, func(m apply.Member) bool { return m.ID == asked.ID.Member })
	return !member || asked.own != nil && asked.own.finished || now-asked.came >= n.cfg.requestTimeout() ||
		asked.ID == n.view.Roster.Asked
}

// lookUp tells whether it is known if the state has seen a command. It finds out if not.
func (n *Node) lookUp(id apply.RequestID) bool {
	look := lookup{id: id, after: n.applied}
	if l := &n.changes.looked; l.id == look.id && l.after == look.after {
		return l.done
	}
	n.changes.looked = look
	n.do(n.applyLane, func() error {
		look.seen = n.state.machine.Seen(id)
		return nil
	}, func(error) {
		if n.changes.looked == (lookup{id: id, after: look.after}) {
			look.done = true
			n.changes.looked = look
			n.schedule()
		}
	})
	return false
}

// waitForLog holds others back until this node has applied its log, but not for too long.
func (n *Node) waitForLog(now time.Duration) (othersGo bool) {
	c := &n.changes
	if c.held == 0 {
		c.held = now
	}
	if now-c.held < n.cfg.electionTimeout() {
		return false
	}
	c.held, c.rests = 0, now+changeRest
	return true
}

// lastIndex is where raft's log ends, written or not.
func (n *Node) lastIndex() uint64 { return max(n.appends.last, n.mem.last()) }

// proposeChange proposes the change that a command asks for, or the settling entry if there is no command.
func (n *Node) proposeChange(c apply.Command) (othersGo bool) {
	change := apply.SettlingChange()
	if c.Request != nil {
		change = apply.ConfChange(c)
	}
	if err := n.raw.ProposeConfChange(change); err != nil {
		return errors.Is(err, raft.ErrProposalDropped) // a handover is on, or too much is uncommitted
	}
	n.changes.index, n.changes.id = n.lastIndex()+1, c.ID
	return c.Request == nil
}

// changeApplied looks at the entries up to an index that were applied. raft puts an empty entry in the place of a change that it does not
// want: whoever asked hears that it was refused.
func (n *Node) changeApplied(last uint64) {
	c := &n.changes
	if c.id == (apply.RequestID{}) || c.index > last {
		return
	}
	if len(c.waiting) > 0 && c.waiting[0].ID == c.id {
		asked := c.waiting[0]
		c.waiting = c.waiting[1:]
		if n.view.Roster.Change != c.index {
			n.refuseChange(asked.queued, ErrUnhealthy)
		}
	}
	c.id = apply.RequestID{}
}

// waitsForTurn tells whether a command has a queue of its own on the leader: those that change members, and those that earlier builds do
// not know.
func (n *Node) waitsForTurn(request []byte) bool {
	return apply.IsChange(request) || apply.LevelOf(request) > n.level()
}

// takeChange takes a command out of the queue for others if it has to wait for its turn. Only the leader does so.
func (n *Node) takeChange(q queued) {
	change, ok := apply.DecodeChange(q.Request)
	switch {
	case !n.waitsForTurn(q.Request), !ok && apply.IsChange(q.Request):
	case len(n.changes.waiting) == maxChanges:
		n.refuseChange(q, ErrTooManyRequests)
	default:
		n.changes.waiting = append(n.changes.waiting, askedChange{queued: q, change: change, came: n.env.Clock.Now()})
		n.live.beginProbe()
		n.callAll()
		n.schedule()
	}
}

// refuseChange answers whoever asked for a change that it does not happen.
func (n *Node) refuseChange(q queued, why error) {
	n.promotionRefused(q.Request, why)
	switch {
	case q.own != nil:
		n.pending.finish(q.ID.Counter, apply.Response{}, why)
	case !q.repeated:
		n.refuse([]apply.RequestID{q.ID}, reasonOf(why))
	}
}

// dropChanges forgets what this node was asked for as the leader. Its own clients' commands go to the next one.
func (n *Node) dropChanges() {
	n.withdraw()
	var foreign []apply.RequestID
	for _, asked := range n.changes.waiting {
		if asked.own == nil {
			foreign = append(foreign, asked.ID)
		}
	}
	for _, id := range foreign {
		n.refuse([]apply.RequestID{id}, notLeader)
	}
	n.changes = changes{}
}

// admits tells whether a change may be made now: what the state has against it, and whether enough voters are alive. waited is how long
// whoever asked waits already.
func (n *Node) admits(asked askedChange, waited time.Duration) error {
	c := asked.change
	switch err := n.view.Admits(c); {
	case err == nil:
	case !errors.Is(err, apply.ErrLastVoter) || c.Kind != apply.RemoveMember:
		return err
	case n.replacementFor(c) != 0: // it is promoted first, see firstOf
	case waited < readyPatience && len(newVoters{n}.list()) > 0: // it may serve clients before the leader has heard from it
		return errNotYet
	default:
		return err
	}
	old := n.mem.voters() // a quorum of these commits the change, and one of the new voters settles it
	voters := slices.Clone(old)
	switch c.Kind {
	case apply.AddMember:
		if len(n.view.Members) >= maxMembers || c.Aim == apply.AimLearner && n.learners() >= n.cfg.MaxLearners {
			return ErrTooManyLearners
		}
		return nil
	case apply.PromoteMember:
		if err := n.ready(c.Member, waited); err != nil {
			return err
		}
		if _, spares := n.due(n.live.now()); c.Aim == apply.AimSpare && !n.usesSpare(spares) {
			return errNeedless
		}
		voters = append(voters, c.Member)
	case apply.DemoteMember, apply.RemoveMember:
		if r := n.replacementFor(c); r != 0 {
			voters = append(voters, r)
		}
		voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == c.Member })
	}
	switch {
	case !old.Elect(n.live.alive):
		return n.unhealthy()
	case voters.Elect(n.keepsUp):
	case voters.Elect(n.live.alive) && waited < readyPatience:
		return errNotYet
	default:
		return n.unhealthy()
	}
	// Who has just died is taken for alive for an election timeout. Without the others a change that has begun would never end.
	answered := n.live.answeredProbe
	if !old.Elect(answered) || !voters.Elect(answered) {
		return errNotYet
	}
	if old.Has(n.self.Member) && !voters.Has(n.self.Member) && n.replacementFor(c) == 0 {
		return n.resign()
	}
	return nil
}
