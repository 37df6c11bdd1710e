package drill

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/fault"
)

var diskStall = Scenario{
	Name: "disk-stall", Title: "Disk stall", Short: "stall the leader's WAL disk, then a follower's",
	Does: "Writes to the leader's WAL hang for up to 30 s, as with a failing disk or storage network. " +
		"The next round does the same to a follower.",
	Proves: "A leader with a stalled disk is replaced by another member. A follower with a stalled disk does not slow down the other " +
		"members.",
	NotProved: "That the cluster survives a disk that returns corrupt data. See docs/guarantees.md#tested-faults.",
	Marks: []string{"a new leader is elected within 2.5 s",
		"while a follower's disk is stalled, the throughput of the other members drops by at most 10 %"},
	Rounds: 2, Hold: 30 * time.Second, maxGap: electionGap,
	premises: []premise{disablesTargets, targetLed.inRounds("leader"), leaderReplaced.inRounds("leader")},
	strike: func(ctx context.Context, r *round) error {
		leader, err := r.leader(ctx)
		if err != nil {
			return err
		}
		whom := leader
		r.kind = "leader"
		if r.number%2 == 0 {
			whom, r.kind = r.voters(leader)[0], "follower"
		}
		r.disabled = []int{whom}
		r.begin("WAL disk stalled", whom)
		if err := r.rule(ctx, whom, fault.Rules{Disk: fault.DiskStall}); err != nil {
			return err
		}
		r.full()
		return r.lastAndHeal(ctx)
	},
	marks: func(m *measured) (marks []report.Mark) {
		for _, s := range m.rounds {
			others := m.others(s.whom...)
			if s.kind == "leader" {
				marks = append(marks, m.atMost(fmt.Sprintf("another leader (round %d)", s.number), m.newLeader(s), m.scaled(2500*time.Millisecond),
					"A leader that cannot write its WAL still sends heartbeats, so it has to step down."))
				continue
			}
			before, during := m.rate(others, s.begin-calm, s.begin), m.rate(others, s.struckAt, s.healing)
			marks = append(marks, share(fmt.Sprintf("throughput of the others (round %d)", s.number), min(1, during/max(m.surely(before), 1)),
				int(math.Ceil(before)), 0.9, "Compared with the writes per second before the fault. The other members form a quorum without "+
					"the stalled follower."))
		}
		return marks
	},
}

// surely lowers a rate that was measured during calm by three standard deviations, if the load is thinner than usual.
func (m *measured) surely(rate float64) float64 {
	if m.interval() <= interval {
		return rate
	}
	return rate - 3*math.Sqrt(rate/calm.Seconds())
}

var diskFull = Scenario{
	Name: "disk-full", Title: "Disk full", Short: "fill a member's disk, and free it again",
	Does: "The leader's disk runs out of space, so that no file can grow. The space is then freed.",
	Proves: "A full disk causes no crash and no data loss, and reads and deletes continue. Either another member becomes the leader " +
		"and writes continue, or writes are rejected with a clear error and resume automatically. The report says which happened.",
	NotProved: "That other programs on the same disk keep working. Give each member its own volume.",
	Marks: []string{"99 % of reads succeed", "deletes succeed", "writes resume within 5 s after space is freed",
		"no member exits", "99 % of puts on the other members succeed, unless writes are rejected"},
	Rounds: 1, Hold: 8 * time.Second,
	premises: []premise{effect("the full disk caused a leadership transfer or a rejected write"), targetLed},
	strike: func(ctx context.Context, r *round) error {
		leader, err := r.leader(ctx)
		if err != nil {
			return err
		}
		r.begin("disk full", leader)
		if err := r.rule(ctx, leader, fault.Rules{Disk: fault.DiskFull}); err != nil {
			return err
		}
		next := -1
		err = r.awaitDuringFault(ctx, "the full disk to cause a leadership transfer or a rejected write", func() bool {
			next = r.leads(leader)
			return r.rejectedForSpace() || next >= 0 && r.reportsLowSpace(ctx, leader)
		})
		if err != nil {
			return err
		}
		r.full()
		effect := "writes are rejected"
		if !r.rejectedForSpace() {
			effect = r.name(next) + " is the new leader"
		}
		r.show.say("%s, %v after the disk became full", effect, (r.struckAt - r.struck.begin).Round(time.Millisecond))
		if err := r.lastAndHeal(ctx); err != nil {
			return err
		}
		if r.rejected = r.rejectedForSpace(); r.rejected {
			r.note("Round %d: writes were rejected while the disk of %s was full.", r.number, r.name(leader))
		} else {
			r.note("Round %d: %s replaced %s as the leader, and no write was rejected for lack of space.", r.number, r.name(next), r.name(leader))
		}
		return r.awaitWrite(ctx, r.over)
	},
	marks: func(m *measured) []report.Mark {
		var reads, of, deletes int
		var back time.Duration
		var puts []report.Mark
		for _, s := range m.rounds {
			part, n := m.served(s, m.others(), history.Get, history.Stale)
			reads, of = reads+int(part*float64(n)+0.5), of+n
			deletes += m.count(s, m.others(), func(o *history.Op) bool { return o.Kind == history.Delete && o.Outcome == history.OK })
			back = max(back, m.firstPut(s.over))
			if !s.rejected {
				part, n := m.served(s, m.others(s.whom...), history.Put)
				puts = append(puts, share(fmt.Sprintf("puts accepted by the others (round %d)", s.number), part, n, 0.99,
					"The other members form a quorum without the full disk."))
			}
		}
		return append([]report.Mark{
			share("reads answered while the disk is full", float64(reads)/float64(max(1, of)), of, 0.99, "A full disk must not affect "+
				"clients that only read."),
			{
				Name: "deletes taken while the disk is full", Value: fmt.Sprint(deletes), Bound: ">= 1", Kept: deletes > 0,
				Why: "Applications need deletes to free space.",
			},
			m.atMost("until writes are back", back, m.scaled(5*time.Second), "Writes must resume without an operator disarming an alarm."),
		}, puts...)
	},
}

// rejectedForSpace reports whether a write of this round has been rejected for lack of space.
func (r *round) rejectedForSpace() bool { return r.rec.Totals().LastNoSpace > r.struck.begin }

// reportsLowSpace reports whether a member has noticed its full disk. Without that, a leader change has another cause.
func (r *run) reportsLowSpace(ctx context.Context, i int) bool {
	s, err := r.status(ctx, i)
	return err == nil && slices.Contains(s.Errors, "disk is nearly full")
}

// firstPut is how long after a time the first put was acknowledged, -1 if none was.
func (m *measured) firstPut(after time.Duration) time.Duration {
	for i := range m.h.Ops {
		if op := &m.h.Ops[i]; op.End > after && op.Kind == history.Put && op.Outcome == history.OK {
			return op.End - after
		}
	}
	return -1
}
