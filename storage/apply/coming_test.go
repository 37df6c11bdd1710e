package apply

import "testing"

func TestComingChange(t *testing.T) {
	member := func(id uint64, learner bool) Member { return Member{ID: id, Learner: learner} }
	seats := func(aims ...Aim) (seats []Seat) {
		for i, aim := range aims {
			seats = append(seats, Seat{Member: uint64(i + 1), Aim: aim})
		}
		return seats
	}
	three := []Member{member(1, false), member(2, false), member(3, false)}
	for name, c := range map[string]struct {
		view View
		want string
	}{
		"founders":    {View{Members: three, Roster: &Roster{Settled: true}}, ""},
		"settled":     {View{Members: three, Roster: &Roster{Change: 7, Settled: true}}, ""},
		"not settled": {View{Members: three, Roster: &Roster{Change: 7}}, "a membership change is still pending"},
		"a new voter": {View{Members: append(three[:3:3], Member{ID: 4, Name: "n4", Learner: true}), Roster: &Roster{Seats: seats(0, 0, 0, AimVoter)}}, "member n4 has joined, " +
			"but is still a learner"},
		"an observer":  {View{Members: append(three[:3:3], member(4, true)), Roster: &Roster{Seats: seats(0, 0, 0, AimLearner)}}, ""},
		"a lone spare": {View{Members: append(three[:3:3], member(4, true)), Roster: &Roster{Seats: seats(0, 0, 0, AimSpare)}}, ""},
		"of two spares": {View{Members: append(three[:3:3], member(4, true), member(5, true)), Roster: &Roster{Seats: seats(0, 0, 0, AimSpare, AimSpare)}}, "member 5 has joined, " +
			"but is still a learner"},
	} {
		if got := c.view.ComingChange(); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
