package raftnode

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/peers"
	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// liveness is the failure detector. The table knows each peer, and liveness adds the questions about the leader and the quorum.
type liveness struct {
	*replica
	*peers.Table
	clock steady.Clock

	lastLeader steady.Time // the last message from a leader of the current or a later term
	hearing    *Hearing    // nil unless this node leads
	silent     []uint64    // as of that report
}

func newLiveness(r *replica) *liveness {
	l := &liveness{replica: r, clock: steady.New(r.env.Clock, r.cfg.Tick)}
	l.Table = peers.New(r.cfg.MemberID, r.cfg.electionTimeout(), l.now, r.core.Match)
	return l
}

// now returns the time on the pause-safe clock.
func (l *liveness) now() steady.Time { return l.clock.Now() }

// since returns how much time has passed on the pause-safe clock.
func (l *liveness) since(t steady.Time) time.Duration { return l.now().Sub(t) }

// stepped records a message that is passed to raft, if a current leader sent it.
func (l *liveness) stepped(m *raftpb.Message) {
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		if m.GetTerm() >= l.term {
			l.lastLeader = l.now()
		}
	}
}

// leaderActive reports whether a leader has sent a message within the last election timeout.
func (l *liveness) leaderActive() bool { return l.since(l.lastLeader) < l.cfg.electionTimeout() }

// recently returns the time since which a working peer has sent a message.
func (l *liveness) recently() steady.Time {
	return l.now().Add(-max(l.cfg.electionTimeout()/3, 2*l.cfg.Tick))
}

// hasQuorum reports whether a leader has recently heard from a quorum, or a follower from its leader. Raft itself takes up to two election
// timeouts to notice the loss of quorum.
func (l *liveness) hasQuorum() bool {
	since := l.recently()
	if !l.leads() {
		return l.leader != 0 && l.lastLeader >= since
	}
	return l.core.Voters().Elect(func(id uint64) bool { return l.AliveSince(id, since) })
}

// conclusive reports whether this leader can rely on a negative result of Alive. Followers send messages only to the leader, so a new
// leader has to wait until every member has responded, or for an election timeout.
func (l *liveness) conclusive() bool {
	silent := func(m apply.Member) bool { return !l.Alive(m.ID) }
	return l.leads() && l.Led(l.term) >= l.cfg.electionTimeout() || !slices.ContainsFunc(l.view.Members, silent)
}
