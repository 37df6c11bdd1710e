package drill

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/fault"
)

var splitBrain = Scenario{
	Name: "split-brain", Title: "Split brain", Short: "partition the network, with the leader in the minority and clients on both sides",
	Does: "The rounds cycle through four network partitions: the leader is isolated with a minority; the leader receives no messages; " +
		"two halves are connected only through one member; the leader's messages are dropped. Clients stay active on all sides. The " +
		"network is restored after each round. On a temporary cluster (--local), a fifth round heals link by link while the former " +
		"leader's disk is stalled.",
	Proves: "A minority acknowledges no write and serves no linearizable read, even if it contains the old leader. The two sides " +
		"therefore never diverge, and nothing has to be merged or discarded afterwards. A lock holder that is cut off cannot write " +
		"once the majority has given the lock to another client.",
	NotProved: "That clients reach the majority, which depends on their list of endpoints. The minority still serves serializable " +
		"reads, which may be stale.",
	Marks: []string{"the minority acknowledges 0 writes and 0 linearizable reads",
		"write gap on the majority's side at most 3.5 s, in the rounds that cut off a minority",
		"all members recover within 5 s after the partition ends"},
	Rounds: 4, localRounds: 1, Hold: 8 * time.Second, targets: (*round).minority, partitions: true,
	premises: []premise{
		disablesTargets, targetLed.inRounds("minority"), leaderReplaced.inRounds("minority"), minorityReachable.inRounds("minority"),
	},
	injected: []premise{targetsStruck, leaderReplaced, minorityReachable, minorityCutOff},
	lasting:  []premise{partitionLasted},
	strike: func(ctx context.Context, r *round) error {
		leader, err := r.leader(ctx)
		if err != nil {
			return err
		}
		defer r.giveLockTo(ctx, leader)()
		if r.number%8 == 5 && !r.protects() { // the members of a running cluster may be of a release that this corrupts
			return r.healLinkByLink(ctx, leader)
		}
		if err := r.split(ctx, leader); err != nil {
			return err
		}
		return r.lastAndHeal(ctx)
	},
	marks: func(m *measured) []report.Mark {
		var writes, reads int
		var gap time.Duration
		for _, s := range m.rounds {
			if s.kind != "minority" {
				continue
			}
			writes += m.count(s, s.whom, func(o *history.Op) bool { return o.Outcome == history.OK && o.Kind.Writes() })
			reads += m.count(s, s.whom, func(o *history.Op) bool { return o.Outcome == history.OK && o.Kind == history.Get })
			gap = max(gap, m.gap(m.others(s.whom...), s.begin, s.healing))
		}
		return []report.Mark{
			none("writes that the minority acknowledged", writes, "Such a write would be lost, or overwrite another write, when the "+
				"partition ends."),
			none("linearizable reads that the minority answered", reads, "Such a read could miss writes that the majority has "+
				"acknowledged."),
			m.atMost("write gap on the majority's side", gap, m.scaled(electionGap),
				"The majority resumes once it has elected a leader. "+
					"Measured only while a minority is cut off; the longest pause covers all rounds and the recovery."),
			m.atMost("until all members serve after the heal", m.slowestHeal(), cmp.Or(m.options.Recovery, m.scaled(5*time.Second)),
				"How long the isolated members take to catch up after "+
					"the partition ends."),
		}
	},
}

// healed is how long it took after a heal until all members served, -1 if they did not.
func (m *measured) healed(s struck) time.Duration {
	if s.well == 0 {
		return -1
	}
	return s.well - s.over
}

// split cuts the network in the way of the round.
func (r *round) split(ctx context.Context, leader int) error {
	rest, voters := r.others(leader), r.voters(leader)
	r.disabled, r.cutOff = []int{leader}, []int{leader}
	switch r.number % 4 {
	case 1:
		minority := r.minority(leader)
		if err := r.tolerates(ctx, minority); err != nil {
			return err
		}
		r.kind, r.disabled, r.cutOff, r.maxGap = "minority", minority, minority, electionGap
		r.begin("cut off from the majority", minority...)
		return r.cut(ctx, minority)
	case 2:
		r.begin("incoming peer messages dropped", leader)
		return r.links(ctx, []int{leader}, rest, fault.Link{In: true, Drop: 1})
	case 3:
		bridge := voters[0]
		half := append([]int{leader}, voters[1:1+(len(voters)-1)/2]...)
		far := r.others(append([]int{bridge}, half...)...)
		r.begin("connected only through "+r.members[bridge].Name, append(half, far...)...)
		r.whom, r.cutOff, r.disabled = nil, nil, far
		return r.links(ctx, half, far, fault.Link{In: true, Out: true, Drop: 1})
	default:
		r.begin("outgoing peer messages dropped", leader)
		return r.links(ctx, []int{leader}, rest, fault.Link{Out: true, Drop: 1})
	}
}

// minority returns the largest minority of the voters, beginning with the leader.
func (r *round) minority(leader int) []int {
	voters := r.voters(leader)
	return append([]int{leader}, voters[:max(0, len(voters)/2-1)]...)
}

// healLinkByLink lets a cut-off leader rejoin the majority before its followers do, while its WAL cannot be truncated. It then knows the
// new commit index, but still stores the discarded entries, which its followers must not be told to commit.
func (r *round) healLinkByLink(ctx context.Context, leader int) error {
	asking, cancel := context.WithTimeout(ctx, r.scaled(settleLimit))
	defer cancel()
	_, err := r.client(leader).RoleAdd(asking, fmt.Sprint("drill-", r.number)) // raises the cluster version to one with commit hints
	if err = cmp.Or(err, r.split(ctx, leader)); err != nil {
		return err
	}
	followers, majority := r.disabled[1:], r.others(r.disabled...)
	appendEntry := func() {
		ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		defer cancel()
		_, _ = r.client(leader).Put(ctx, r.outerPrefix()+"-probe", "") // cannot commit
	}
	appendEntry()
	if err := r.isolate(ctx, r.disabled); err != nil {
		return err
	}
	appendEntry() // with the longer log, the leader will reject its followers' vote requests
	if err := r.awaitEffect(ctx); err != nil {
		return err
	}
	r.healing, r.disabled = r.rec.Now(), nil
	r.begin("reconnected first, with a stalled WAL disk", leader)
	if err := r.rule(ctx, leader, fault.Rules{Disk: fault.DiskStall}); err != nil {
		return err
	}
	if err := r.links(ctx, majority, followers, fault.Link{In: true, Out: true, Drop: 1}); err != nil {
		return err
	}
	return r.lastAndHeal(ctx)
}

var slowNetwork = Scenario{
	Name: "slow-network", Title: "Slow network", Short: "delay and drop messages between all members",
	Does:      "All messages between members are delayed by 20 to 60 ms, and 2 % are dropped, as between distant sites.",
	Proves:    "The cluster keeps its leader and stays consistent, at a higher latency.",
	NotProved: "What throughput such a network allows. The drill's load is light.",
	Marks:     []string{"no leader change", "write gap at most 2 s"}, Rounds: 1, Hold: 20 * time.Second, maxGap: 2 * time.Second,
	premises: []premise{effect("a linearizable read was delayed")},
	strike: func(ctx context.Context, r *round) error {
		if _, err := r.leader(ctx); err != nil {
			return err
		}
		r.begin("peer messages delayed by 20 to 60 ms, 2 % dropped", r.others()...)
		r.whom = nil
		for i := range r.members {
			slow := fault.Link{Out: true, Drop: 0.02, Delay: 20 * time.Millisecond, Jitter: 40 * time.Millisecond}
			if err := r.rule(ctx, i, fault.Rules{Links: []fault.Link{slow}}); err != nil {
				return err
			}
		}
		r.full()
		if err := r.expectDelay(ctx, 0, 20*time.Millisecond); err != nil {
			return err
		}
		return r.lastAndHeal(ctx)
	},
	marks: func(m *measured) []report.Mark {
		return []report.Mark{m.steady(), m.atMost("write gap", percentile(m.gaps(""), 100), m.scaled(m.scenario.maxGap), "Dropped messages are "+
			"retransmitted with the next heartbeat.")}
	},
}

// steady is the mark that the leader stays as long as a fault lasts.
func (m *measured) steady() report.Mark {
	changes := 0
	for _, s := range m.rounds {
		changes += m.leaderChanges(s.begin, m.end(s))
	}
	return none("changes of the leader", changes, "A degraded network must not cause an election.")
}

var flappingLink = Scenario{
	Name: "flapping-link", Title: "Flapping link", Short: "interrupt the link between the leader and a follower repeatedly",
	Does: "The link between the leader and one follower alternates between down and up, for up to a second each.",
	Proves: "A follower that briefly loses contact with the leader does not force an election, and clients of the other members are not " +
		"affected.",
	NotProved: "That the cluster survives links that corrupt data. Unit tests cover the message checksums.",
	Marks:     []string{"no leader change", "write gap on the other members at most 1 s"}, Rounds: 1, Hold: 20 * time.Second, maxGap: time.Second,
	premises: []premise{effect("the follower served no linearizable read while its link was down")},
	strike: func(ctx context.Context, r *round) error {
		leader, err := r.leader(ctx)
		if err != nil {
			return err
		}
		follower := r.voters(leader)[0]
		r.begin("flapping link to the leader "+r.members[leader].Name, follower)
		for end := r.rec.Now() + r.hold; r.rec.Now() < end; {
			if err := r.links(ctx, []int{follower}, []int{leader}, fault.Link{In: true, Out: true, Drop: 1}); err != nil {
				return err
			}
			if err := r.expectDelay(ctx, follower, r.moment()); err != nil {
				return err
			}
			for _, i := range []int{follower, leader} {
				if err := r.rule(ctx, i, fault.Rules{}); err != nil {
					return err
				}
			}
			if err := pass(ctx, r.moment()); err != nil {
				return err
			}
		}
		return r.heal(ctx)
	},
	marks: func(m *measured) []report.Mark {
		return []report.Mark{m.steady(), m.atMost("write gap of the others", percentile(m.gaps(""), 100), m.scenario.maxGap,
			"The fault must not affect clients of the other members.")}
	},
}

// moment is 300 ms to 1 s.
func (r *round) moment() time.Duration {
	return 300*time.Millisecond + time.Duration(r.rng.Int64N(int64(700*time.Millisecond)))
}
