package raftnode

import (
	"errors"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// Every member joins as a learner, and its target role (apply.Aim) decides whether the leader promotes it:
//
//   - AimVoter: when it has been ready for promoteAfter.
//   - AimSpare, a standby learner: only if the cluster then tolerates more failures. One standby does not help a single voter, because two
//     voters need each other; two standbys do.
//   - AimLearner: only on request.

// promoteAfter is how long a learner must have been ready. It leaves time for tools that add, start and then promote a member themselves.
const promoteAfter = 5 * time.Second

// errStandbyNotNeeded rejects the promotion of a standby that has stopped being useful since the leader requested it.
var errStandbyNotNeeded = errors.New("one voter more would be of no use")

// promoteDueLearner requests the next automatic promotion.
func (m *membership) promoteDueLearner() {
	if !m.mayChangeAutomatically() {
		return
	}
	var id uint64
	switch voters, standbys := m.dueLearners(m.live.now()); {
	case len(voters) > 0:
		id = voters[0]
	case m.needsStandby(standbys):
		id = standbys[0]
	default:
		return
	}
	seat, _ := m.view.Roster.Seat(id)
	m.changeAutomatically(&apply.Change{Kind: apply.PromoteMember, Member: id, Aim: seat.Aim}, "promoted a learner to voter")
}

// dueLearners updates readySince, and returns the learners that have been ready for promoteAfter, by target role.
func (m *membership) dueLearners(now steady.Time) (voters, standbys []uint64) {
	for _, s := range m.view.Roster.Seats {
		if s.Aim == apply.AimLearner || m.core.Voters().Has(s.Member) || m.checkLearner(s.Member, readyTimeout) != nil {
			delete(m.readySince, s.Member)
			continue
		}
		if _, ok := m.readySince[s.Member]; !ok {
			m.readySince[s.Member] = now
		}
		switch due := now.Sub(m.readySince[s.Member]) >= promoteAfter; {
		case due && s.Aim == apply.AimVoter:
			voters = append(voters, s.Member)
		case due:
			standbys = append(standbys, s.Member)
		}
	}
	return voters, standbys
}

// needsStandby reports whether promoting these standbys lets the cluster tolerate more failures.
func (m *membership) needsStandby(standbys []uint64) bool {
	return len(standbys) > 0 && len(m.core.Voters()) < apply.WantedVoters(len(m.core.Voters())+len(standbys))
}

// successor returns a ready learner that was added as a voter, if the change removes a live voter, and 0 otherwise. The successor is promoted
// before the removal, so that the number of voters does not drop in between.
func (m *membership) successor(c *apply.Change) uint64 {
	if c.Kind != apply.RemoveMember || !m.core.Voters().Has(c.Member) || !m.live.Alive(c.Member) {
		return 0
	}
	i := slices.IndexFunc(m.view.Roster.Seats, func(s apply.Seat) bool {
		return s.Aim == apply.AimVoter && !m.core.Voters().Has(s.Member) && m.checkLearner(s.Member, readyTimeout) == nil
	})
	if i < 0 {
		return 0
	}
	return m.view.Roster.Seats[i].Member
}
