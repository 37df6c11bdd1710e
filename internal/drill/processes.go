package drill

import (
	"context"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/fault"
)

var rollingRestart = Scenario{
	Name: "rolling-restart", Title: "Rolling restart", Short: "restart the members one at a time, as in a rolling upgrade",
	Does: "Each member in turn is stopped with SIGTERM and started again with its data. The next member is restarted when all members " +
		"have recovered.",
	Proves: "A rolling restart interrupts clients that use all endpoints only briefly, because the leader transfers leadership before " +
		"it stops.",
	NotProved:      "That two versions work together. The drill restarts the same binary.",
	Marks:          []string{"no request fails if it is retried on the other members", "write gap per member: p50 at most 300 ms"},
	NeedsProcesses: true, Hold: time.Second, // Rounds: one for each member
	premises: []premise{effect("the member's process exited")},
	strike: func(ctx context.Context, r *round) error {
		i := (r.number - 1) % len(r.members)
		r.begin("restarted", i)
		r.whom = nil
		r.done.set(i, func(c *condition) { c.down = true })
		if err := r.cluster.Processes().Stop(i); err != nil {
			return err
		}
		r.full()
		return r.heal(ctx)
	},
	marks: func(m *measured) []report.Mark {
		return []report.Mark{
			none("requests that failed on every member in turn", m.rec.GaveUp(), "Requests that would have failed for an application "+
				"that uses all endpoints."),
			m.atMost("write gap per member, p50", percentile(m.gaps(""), 50), 300*time.Millisecond, "How long no member acknowledged "+
				"a write."),
		}
	},
}

var pause = Scenario{
	Name: "pause", Title: "Pause", Short: "freeze the leader, then a follower, then step the wall clocks",
	Does: "The rounds cycle through three faults: the leader's process is paused and resumed, as during a virtual machine migration; a " +
		"follower's process is paused and resumed; the wall clocks of all members jump by an hour and back.",
	Proves: "A leader that was paused serves no stale data and expires no lease that was renewed during the pause. Replication, " +
		"elections and leases do not depend on the wall clock.",
	NotProved:      "That the cluster tolerates clock drift. The simulator covers clocks that run fast or slow.",
	Marks:          []string{"0 stale reads", "0 leases lost while being renewed", "write gap at most 3.5 s"},
	NeedsProcesses: true, Rounds: 3, Hold: 10 * time.Second,
	premises: []premise{effect("the paused member failed its health check, or all members confirmed the step of their clocks")},
	strike: func(ctx context.Context, r *round) error {
		leader, err := r.leader(ctx)
		if err != nil {
			return err
		}
		switch r.number % 3 {
		case 1:
			r.begin("process paused with SIGSTOP", leader)
			err = r.pause(leader)
		case 2:
			follower := r.voters(leader)[0]
			r.begin("process paused with SIGSTOP", follower)
			err = r.pause(follower)
		default:
			err = r.stepClocks(ctx)
		}
		if err != nil {
			return err
		}
		return r.lastAndHeal(ctx)
	},
	marks: func(m *measured) []report.Mark {
		return []report.Mark{m.atMost("write gap of the others", percentile(m.gaps(""), 100), m.scaled(electionGap),
			"A paused leader is replaced in the same way as a failed leader.")}
	},
}

// stepClocks lets the wall clocks of all members jump, in different directions.
func (r *round) stepClocks(ctx context.Context) error {
	r.begin("wall clocks jump by an hour", r.others()...)
	r.whom = nil
	for i := range r.members {
		step := time.Hour
		if i%2 == 1 {
			step = -time.Hour
		}
		if err := r.rule(ctx, i, fault.Rules{Wall: step}); err != nil {
			return err
		}
	}
	r.full()
	return nil
}

var minorityDown = Scenario{
	Name: "minority-down", Title: "Minority down", Short: "lose as many members as the cluster can tolerate",
	Does: "The largest possible minority, including the leader, is killed and later restarted. On a running cluster these members are " +
		"cut off instead.",
	Proves:    "The remaining members keep serving with every acknowledged write, and the failed members catch up.",
	NotProved: "That the cluster survives the loss of these members' disks. The members return with their data.",
	Marks:     []string{"write gap at most 3.5 s", "all members recover within 10 s after the fault ends"},
	Rounds:    2, Hold: 8 * time.Second, maxGap: electionGap,
	premises: []premise{disablesTargets, targetLed, leaderReplaced},
	strike: func(ctx context.Context, r *round) error {
		return r.fellSome(ctx, (len(r.voters())-1)/2)
	},
	marks: func(m *measured) []report.Mark {
		return []report.Mark{
			m.atMost("write gap of the others", percentile(m.gaps(""), 100), m.scaled(electionGap),
				"The majority only has to elect a new "+
					"leader."),
			m.atMost("until all members serve again", m.slowestHeal(), m.scaled(10*time.Second),
				"The failed members have to start and catch up."),
		}
	},
}

var majorityDown = Scenario{
	Name: "majority-down", Title: "Majority down", Short: "lose quorum, then bring the failed members back",
	Does: "A majority, including the leader, is killed and later restarted with its data. On a running cluster these members are cut " +
		"off instead.",
	Proves: "Without a quorum no write is acknowledged and no linearizable read is served, while serializable " +
		"reads continue. Once the members are back, the cluster works again and nothing is lost.",
	NotProved: "That the cluster can be recovered without the disks of the failed members. See `quorumctl recover`.",
	Marks: []string{"0 writes and 0 linearizable reads without a quorum", "99 % of serializable reads succeed",
		"all members recover within 10 s after the fault ends"},
	Rounds: 1, Hold: 8 * time.Second, maxGap: unlimited,
	premises: []premise{disablesTargets},
	strike: func(ctx context.Context, r *round) error {
		return r.fellSome(ctx, len(r.voters())/2+1)
	},
	marks: func(m *measured) []report.Mark {
		var writes, reads, stale, answered int
		for _, s := range m.rounds {
			left := m.others(s.whom...)
			writes += m.count(s, left, func(o *history.Op) bool { return o.Outcome == history.OK && o.Kind.Writes() })
			reads += m.count(s, left, func(o *history.Op) bool { return o.Outcome == history.OK && o.Kind == history.Get })
			part, of := m.served(s, left, history.Stale)
			stale, answered = stale+of, answered+int(part*float64(of)+0.5)
		}
		return []report.Mark{
			none("writes acknowledged without a quorum", writes, "The remaining members cannot make such a write durable."),
			none("linearizable reads answered without a quorum", reads, "Such a read could be stale."),
			share("serializable reads answered", float64(answered)/float64(max(1, stale)), stale, 0.99, "Serializable reads must stay "+
				"available until quorum is restored."),
			m.atMost("until all members serve again", m.slowestHeal(), m.scaled(10*time.Second),
				"Measured from the moment the failed members are "+
					"brought back."),
		}
	},
}

// fellSome fells so many voters, the leader among them, and gets them back.
func (r *round) fellSome(ctx context.Context, n int) error {
	leader, err := r.leader(ctx)
	if err != nil {
		return err
	}
	if err := r.fell(ctx, true, append([]int{leader}, r.voters(leader)[:n-1]...)...); err != nil {
		return err
	}
	return r.lastAndHeal(ctx)
}

// slowestHeal is the longest time from a heal until all members served, -1 when that never came.
func (m *measured) slowestHeal() time.Duration {
	slowest := time.Duration(0)
	for _, s := range m.rounds {
		d := m.healed(s)
		if d < 0 {
			return d
		}
		slowest = max(slowest, d)
	}
	return slowest
}
