package drill

import (
	"context"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/report"
)

var replaceMember = Scenario{
	Name: "replace-member", Title: "Replace a member", Short: "lose a member and its data, and replace it with one command",
	Does: "A follower is killed and its data directory deleted, as after a disk failure. A new member is then started with the old " +
		"member's settings and `--join URL --replace`. The next round does the same to the leader.",
	Proves: "A disk failure loses no acknowledged write. One command restores the cluster: the new member copies the data while clients " +
		"continue, starts serving, and is promoted to voter.",
	NotProved: "That the cluster survives losing the disks of a majority at once. See `quorumctl recover`.",
	Marks: []string{"write gap at most 3.5 s", "all members recover within 15 s after the command",
		"the new member is a voter within 25 s after the command"},
	NeedsProcesses: true, Rounds: 2, Hold: 5 * time.Second,
	premises: []premise{disablesTargets},
	strike: func(ctx context.Context, r *round) error {
		whom, err := r.leader(ctx)
		if err != nil {
			return err
		}
		if r.number%2 == 1 {
			whom = r.voters(whom)[0]
		}
		old := r.id(whom)
		r.begin("killed, and its data deleted", whom)
		if err := r.lose(whom); err != nil {
			return err
		}
		if err := r.lastAndHeal(ctx); err != nil {
			return err
		}
		return r.awaitVote(ctx, whom, old)
	},
	marks: func(m *measured) []report.Mark {
		return []report.Mark{
			m.atMost("write gap of the others", percentile(m.gaps(""), 100), m.scaled(electionGap),
				"A joining member must not block the "+
					"other members. If the leader was lost, they first elect a new one."),
			m.atMost("until all members serve again", m.slowestHeal(), m.scaled(15*time.Second),
				"The new member copies all data first."),
			m.atMost("until the new member votes", m.slowestVote(), m.scaled(25*time.Second),
				"Until then the cluster has a reduced fault tolerance."),
		}
	},
}

// awaitVote waits until there is another member in the place of an old one, and votes.
func (r *round) awaitVote(ctx context.Context, i int, old uint64) error {
	name := r.members[i].Name
	err := until(ctx, 30*time.Second, "the new member "+name+" to become a voter", func() bool {
		p := r.rec.Look()[name]
		return p.At > r.over && p.Error == "" && p.ID != old && !p.Learner
	})
	if err != nil {
		return err
	}
	r.votes = r.rec.Now()
	r.show.say("%s is a voter, %v after it was started", name, (r.votes - r.over).Round(time.Millisecond))
	return nil
}

// slowestVote is the longest time from the start of a new member until it voted, -1 when it never did.
func (m *measured) slowestVote() time.Duration {
	slowest := time.Duration(0)
	for _, s := range m.rounds {
		if s.votes == 0 {
			return -1
		}
		slowest = max(slowest, s.votes-s.over)
	}
	return slowest
}
