package sim

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

const unfitLeaders = "unfit leaders beside a fit quorum"

// fitnessChecker checks in all phases that an unfit member does not keep leading beside a fit quorum of other voters. It takes hung lanes
// from the injected faults, and not from what the members report. It counts only the time in which the network is reliable.
type fitnessChecker struct {
	w       *world
	sampled time.Duration

	term      uint64
	termSince time.Duration
	terms     map[process]int // how many each has led: an upper bound for its backoff

	reason  string // why the leader should give way, or ""
	since   time.Duration
	excused time.Duration // when it could last rightly keep leading
	commit  uint64        // its commit index at that time
}

type process struct {
	member uint64
	life   int
}

// shortestTerm returns for how long a member keeps a new term after it has given way that many times.
func shortestTerm(gaveWay int) time.Duration { return electionTimeout << min(gaveWay, 5) }

func (c *fitnessChecker) elected(n *node, term uint64) {
	c.terms[process{n.id, n.life}]++
	if term > c.term {
		c.term, c.termSince, c.reason = term, c.w.queue.now, ""
	}
}

// backoff returns the longest time for which a node may keep its latest term because of its earlier ones.
func (c *fitnessChecker) backoff(n *node) time.Duration {
	return shortestTerm(max(0, c.terms[process{n.id, n.life}]-1))
}

// sample is called after each event, and looks at the cluster once per tick.
func (c *fitnessChecker) sample() {
	w, now := c.w, c.w.queue.now
	if now-c.sampled < raftnode.DefaultTick {
		return
	}
	c.sampled = now
	lead := w.newestLeader()
	if lead == nil || lead.paused || lead.stat.Term != c.term {
		c.reason = ""
		return
	}
	reason, detection := lead.unfitness()
	if reason == "" || !w.net.reliable() || !c.replaceable(lead) {
		c.reason = ""
		return
	}
	if reason != c.reason {
		c.reason, c.since = reason, now
		w.count.Faults[unfitLeaders]++
	}
	due := max(c.since+w.onSlowClock(detection), c.termSince+w.onSlowClock(c.backoff(lead)))
	// Followers need something to flush to show that their disks work, so a hung flush counts from the next commit.
	if now <= due || reason == hungLane("flush") && lead.stat.Commit == c.commit {
		c.excused, c.commit = now, lead.stat.Commit
	}
	if now > c.excused+w.onSlowClock(2*reportLimit+handoverLimit)+trialHops*w.opt.DelayMean {
		w.violation("node %d still leads beside a fit quorum, although %s for %v: %s", lead.id, reason, now-c.since, w.check.describe())
	}
}

func hungLane(lane string) string { return "its " + lane + " lane has hung" }

// unfitness returns the reason why a node must not lead, or "", and the time that the node may take to notice.
func (n *node) unfitness() (reason string, detection time.Duration) {
	for _, lane := range writeLanes {
		if n.hangs(lane) {
			return hungLane(lane), hangThreshold(lane)
		}
	}
	switch {
	case n.stat.LowOnSpace && !n.manualPlacement:
		return "it has been low on space", reportLimit
	case n.stat.Damage != "" && !n.stat.Ready:
		return "it has had no state", 0
	}
	return "", 0
}

// replaceable reports whether the fit followers are a quorum, and agree with the leader on the voters.
func (c *fitnessChecker) replaceable(lead *node) bool {
	_, voters, _ := lead.raft.Configuration()
	return apply.Voters(voters).Elect(func(id uint64) bool {
		n := c.w.node(id)
		if n == nil || n == lead || !n.fit() || n.stat.Leader != lead.id || n.stat.Term != lead.stat.Term {
			return false
		}
		if n.stat.Last+1 < lead.stat.First { // it needs a snapshot
			return false
		}
		_, own, _ := n.raft.Configuration()
		return slices.Equal(own, voters)
	})
}

// fit reports whether a node serves, and no fault affects its disk or its state.
func (n *node) fit() bool {
	w := n.w
	stalled := slices.ContainsFunc(lanes[:], func(lane string) bool { return n.stalled[lane] > w.queue.now })
	slow := n.slowSyncs.until > w.queue.now || n.applyLag > 0 || w.diskTime > 0 || w.syncTime != nil
	full := n.stat.LowOnSpace || n.fullUntil > 0
	return n.serving() && !stalled && !slow && !full && !n.harmed() && n.stat.Damage == ""
}

// reliable reports whether all links deliver all messages with their usual delay.
func (n *network) reliable() bool {
	w := n.w
	if n.lose != nil || n.transit != nil || n.congested != 0 || w.faulty && (w.opt.Loss > 0 && !w.quiet() || w.opt.Garble > 0 || n.lastDrop > w.queue.now) {
		return false
	}
	return !slices.ContainsFunc(w.nodes, func(a *node) bool {
		return slices.ContainsFunc(n.linksOf(a), func(l link) bool { return n.cut[l] || n.clogged[l] > w.queue.now })
	})
}
