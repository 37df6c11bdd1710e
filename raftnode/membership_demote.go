package raftnode

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// demoteAfter is how long two voters wait for a third before the second is demoted. It is longer than a restart of a member takes.
const demoteAfter = 10 * time.Second

// twoVoters detects a two-voter configuration that the leader has caused itself.
//
// The leader promotes standby learners in pairs, to get from one voter to three. If the second standby fails before its promotion, the
// failure of either voter stops all writes, which is worse than having one voter. The leader then undoes the first promotion.
//
// Any other two-voter configuration stays, because an operator has asked for it: with MemberAdd or MemberPromote, or by removing the third
// voter. Writes have then been stored on at least two disks, and must not silently drop to one.
type twoVoters struct {
	known  bool        // second is valid
	second uint64      // the member whose promotion made two voters; 0 without such a promotion
	since  steady.Time // since when the leader has been free to promote a third voter; 0 if it is not
}

// votersChanged records a change that altered the set of voters.
func (t *twoVoters) votersChanged(c *apply.Change, voters apply.Voters) {
	*t = twoVoters{known: true}
	if c.Kind == apply.PromoteMember && len(voters) == 2 {
		t.second = c.Member
	}
}

// recoverTwoVoters rebuilds twoVoters after a restart, if the log still holds the last change of the voters.
func (m *membership) recoverTwoVoters() {
	m.twoVoters.known = true
	entries, _ := m.appliedEntries(m.core.Base().Index)
	learners := map[uint64]bool{} // as far as the log shows
	for _, e := range entries {
		if e.GetType() != raftpb.EntryConfChange {
			continue
		}
		switch c := apply.ChangeIn(e.GetData()); {
		case c == nil:
		case c.Kind == apply.AddMember:
			learners[c.Member] = true
		case c.Kind != apply.RemoveMember || !learners[c.Member]:
			learners[c.Member] = c.Kind == apply.DemoteMember
			m.twoVoters.votersChanged(c, m.core.Voters())
		}
	}
}

// demoteSecondVoter requests the demotion of a promoted standby that no third voter has joined within demoteAfter.
func (m *membership) demoteSecondVoter() {
	t, now := &m.twoVoters, m.live.now()
	if !m.mayChangeAutomatically() {
		t.since = 0
		return
	}
	if !t.known {
		m.recoverTwoVoters()
	}
	seat, _ := m.view.Roster.Seat(t.second)
	switch {
	case t.second == 0 || seat.Aim != apply.AimSpare:
		t.since = 0
	case t.since == 0:
		t.since = now
	case now.Sub(t.since) >= demoteAfter:
		t.since = 0
		m.changeAutomatically(&apply.Change{Kind: apply.DemoteMember, Member: t.second},
			"demoted a voter to learner until a third member can vote")
	}
}
