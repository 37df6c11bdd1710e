package drill

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/report"
)

var failover = Scenario{
	Name: "failover", Title: "Failover", Short: "kill the leader or cut it off, repeatedly",
	Does: "Each round cuts the leader off from the other members. On a temporary cluster (--local), every second round kills it with " +
		"SIGKILL instead. The old leader is brought back after a new leader has accepted writes.",
	Proves: "The cluster elects a new leader within seconds, no acknowledged write is lost, and the old leader rejoins as a follower.",
	NotProved: "That the cluster survives the loss of a whole site (see zone-outage) or a power failure. The kernel still flushes the " +
		"files of a killed process.",
	Marks: []string{"write gap: p50 at most 2 s, p99 at most 3.5 s"}, Rounds: 20, Hold: 1500 * time.Millisecond, maxGap: electionGap,
	targets:  func(_ *round, leader int) []int { return []int{leader} },
	premises: []premise{disablesTargets, targetLed, leaderReplaced},
	injected: []premise{targetsStruck, leaderReplaced},
	strike: func(ctx context.Context, r *round) error {
		leader, err := r.leader(ctx)
		if err != nil {
			return err
		}
		if err := r.fell(ctx, r.number%2 == 1, leader); err != nil {
			return err
		}
		next, err := r.awaitLeader(ctx, leader)
		if err != nil {
			return err
		}
		r.show.say("%s is the new leader, %v after the fault on %s",
			r.members[next].Name, (r.rec.Now() - r.struckAt).Round(time.Millisecond),
			r.members[leader].Name)
		if err := r.awaitWrite(ctx, r.struckAt); err != nil {
			return err
		}
		return r.lastAndHeal(ctx)
	},
	marks: func(m *measured) []report.Mark {
		gaps := m.gaps("")
		const why = "How long clients of the other members wait after the leader fails. Most of it is the election timeout."
		return []report.Mark{
			m.atMost("write gap, p50", percentile(gaps, 50), m.scaled(2*time.Second), why),
			m.atMost("write gap, p99", percentile(gaps, 99), m.scaled(electionGap),
				"The longest gaps occur when an election needs a "+
					"second attempt."),
		}
	},
}

// fell kills members where that is possible and wanted, else cuts them off.
func (r *round) fell(ctx context.Context, kill bool, members ...int) error {
	if len(members) > 1 && r.scenario.maxGap != unlimited { // the round has already checked each single voter
		if err := r.tolerates(ctx, members); err != nil {
			return err
		}
	}
	r.disabled = members
	if kill && r.cluster.Processes() != nil {
		r.begin("killed with SIGKILL", members...)
		for _, i := range members {
			if err := r.kill(i); err != nil {
				return err
			}
		}
		return nil
	}
	r.begin("cut off from all other members", members...)
	return r.isolate(ctx, members)
}

var handover = Scenario{
	Name: "handover", Title: "Handover", Short: "transfer leadership, as before planned maintenance",
	Does:      "Each round asks the leader to transfer leadership to the next member, under load.",
	Proves:    "Planned maintenance of the leader causes no election timeout.",
	NotProved: "How long it takes to replace a failed leader. See failover.",
	Marks:     []string{"write gap: p50 at most 100 ms, p99 at most 1.5 s"}, Rounds: 20, Hold: time.Second, maxGap: 1500 * time.Millisecond,
	premises: []premise{effect("the leader confirmed the transfer"), leaderReplaced},
	strike: func(ctx context.Context, r *round) error {
		leader, err := r.leader(ctx)
		if err != nil {
			return err
		}
		voters := r.voters()
		next := voters[(slices.Index(voters, leader)+1)%len(voters)]
		r.begin("leadership transferred to "+r.members[next].Name, leader)
		r.whom = nil // everybody has to go on
		asking, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if _, err := r.client(leader).MoveLeader(asking, r.id(next)); err != nil {
			return fmt.Errorf("move leadership from %s to %s: %w", r.members[leader].Name, r.members[next].Name, err)
		}
		if _, err := r.awaitLeader(ctx, leader); err != nil {
			return err
		}
		return r.lastAndHeal(ctx)
	},
	marks: func(m *measured) []report.Mark {
		gaps := m.gaps("")
		return []report.Mark{
			m.atMost("write gap, p50", percentile(gaps, 50), 100*time.Millisecond, "How long writes pause during a leadership transfer."),
			m.atMost("write gap, p99", percentile(gaps, 99), m.scaled(m.scenario.maxGap),
				"In the worst case, one lost message costs an "+
					"election timeout."),
		}
	},
}
