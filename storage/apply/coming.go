package apply

import (
	"cmp"
	"fmt"
)

// Settled tells whether a quorum of the members has on disk that the last change of members is committed.
func (v *View) Settled() bool { return v.Roster.Change == 0 || v.Roster.Settled }

// ComingChange says, for people, which change of members is under way, or comes without another request; "" if there is none.
func (v *View) ComingChange() string {
	if !v.Settled() {
		return "a membership change is still pending"
	}
	var voters, spares int
	var spare Member
	for _, m := range v.Members {
		seat, _ := v.Roster.Seat(m.ID)
		switch {
		case !m.Learner:
			voters++
		case seat.Aim == AimVoter:
			return willVote(m)
		case seat.Aim == AimSpare:
			spares++
			spare = m
		}
	}
	if spares > 0 && voters < WantedVoters(voters+spares) {
		return willVote(spare)
	}
	return ""
}

func willVote(m Member) string {
	return fmt.Sprintf("member %s has joined, but is still a learner", cmp.Or(m.Name, fmt.Sprintf("%x", m.ID)))
}
