package raftnode

import (
	"time"

	"go.etcd.io/raft/v3"
)

// goneElectionTicks is what is left of the election timeout once the leader's process is gone: enough for the other followers
// to notice it, too.
const goneElectionTicks = 1

// PeerGone says that a peer was connected until a moment ago, and now nobody listens there: its process has ended. If it led,
// its followers need not wait for an election timeout, which is for leaders of which nothing is known. Each forgets its leader,
// so that it votes for others, and lets that timeout count as over but for what chance adds.
//
// A wrong alarm costs an election at the most: the next heartbeat of a leader that is there makes up for it.
func (n *Node) PeerGone(id uint64) {
	n.live.peerExited(id)
	if n.stopped || n.raw == nil || id != n.raw.BasicStatus().Lead || id == n.self.Member {
		return
	}
	n.logger.Info("the leader's process has exited: not waiting for the election timeout", "leader", n.nameOf(id),
		"leader-id", hex(id), "term", n.term)
	_ = n.raw.ForgetLeader() // the error says that proposals are dropped, and this is none
	if !n.stall.suspendsTicks() {
		for range n.cfg.ElectionTicks - goneElectionTicks {
			n.raw.Tick()
		}
	}
	n.schedule()
}

// observe follows who leads. The same node in a later term is another leader: it has forgotten what it was sent, even if
// this node never noticed that it was gone.
func (n *Node) observe() {
	wasLeader, oldLeader, oldTerm := n.role == raft.StateLeader, n.leader, n.term
	status := n.raw.BasicStatus()
	n.role, n.leader, n.term = status.RaftState, status.Lead, status.GetTerm()
	if n.leader == oldLeader && wasLeader == (n.role == raft.StateLeader) && (n.leader == 0 || n.term == oldTerm) {
		return
	}
	now := n.env.Clock.Now()
	if n.leader != 0 {
		n.stats.LeaderChanges++
		n.stats.leaderSince = now
		n.logger.Info("leader", "leader", n.nameOf(n.leader), "leader-id", hex(n.leader), "term", n.term)
	} else {
		n.logger.Info("leader lost", "leader", n.nameOf(oldLeader), "leader-id", hex(oldLeader), "term", n.term)
	}
	if wasLeader && n.role != raft.StateLeader {
		n.stall.steppedDown()
		n.notices.clear()
		n.returnForwarded()
		n.membership.steppedDown()
	}
	if n.leader != 0 {
		n.requeueSent()
	}
	n.reads.leaderChanged(status.GetCommit())
	n.leases.LeaderChanged()
	n.transferObserved()
	n.schedule()
}

// timeoutError says, as far as this node can tell, why a request that started at that time got no answer.
func (n *Node) timeoutError(started time.Duration) error {
	now := n.env.Clock.Now()
	elected := n.stats.leaderSince
	lost := elected - 2*n.cfg.electionTimeout()
	switch {
	case n.leader != 0 && started > lost && started < elected:
		return ErrTimeoutLeaderLost
	case n.leader == n.self.Member && !n.mem.voters().Elect(func(id uint64) bool { return id == n.self.Member || n.live.reachable(id, now) }):
		return ErrTimeoutConnectionLost
	case n.leader != 0 && n.leader != n.self.Member && !n.live.reachable(n.leader, now):
		return ErrTimeoutConnectionLost
	}
	return ErrTimeout
}
