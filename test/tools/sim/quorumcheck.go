package sim

import (
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/timeouts"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// writeLimit is the bound of L1.
	writeLimit = timeouts.WriteElections * electionTimeout
	// probeInterval is the time between the writes with which the quorumChecker tries a quorum.
	probeInterval = electionTimeout / 2
	// clientSilence is for how long the checker leaves the writing to the clients of the first phase.
	clientSilence = 2 * electionTimeout

	longOutages = "outages of over two election timeouts beside a healthy quorum"
)

// quorumChecker checks L1 while faults last: once a quorum is healthy and connected, the cluster has to accept a put within writeLimit. It
// decides which nodes and links are healthy from the injected faults, and never from what the members report.
//
// It runs in the first phase and in the lastingFaultTrial. The other trials inject faults that it cannot see, or need an idle cluster.
type quorumChecker struct {
	w       *world
	inTrial bool
	sampled time.Duration

	lastWrite time.Duration // when a put was last acknowledged through any node
	quorum    []process     // that has been healthy since began; nil if none is being tried
	began     time.Duration // the first probe
	probed    time.Duration
	grace     time.Duration // what L1's exceptions add to the bound

	attempts map[uint64]attempt // by term, since all nodes last restarted
}

// attempt is a leader's attempt to give up its term without an operator's request.
type attempt struct {
	by       process
	resigned bool
}

// sent records the attempts that a message shows.
func (c *quorumChecker) sent(sender *node, m *peerpb.Message) {
	term, kind := m.GetRaft().GetTerm(), m.GetRaft().GetType()
	resigns := term != 0 && m.GetResignedTerm() == term && kind != raftpb.MsgPreVote // a pre-vote only passes the news on
	if resigns || kind == raftpb.MsgTimeoutNow && !m.GetManual() {
		c.attempts[term] = attempt{by: process{sender.id, sender.life}, resigned: resigns}
	}
}

// backoff returns the number of attempts that count for a leader.
func (c *quorumChecker) backoff(lead *node) int {
	own, resignations := 0, 0
	for _, term := range slices.Sorted(maps.Keys(c.attempts)) {
		a := c.attempts[term]
		if term == lead.stat.Term {
			break
		}
		if a.by == (process{lead.id, lead.life}) {
			own++
		}
		if a.resigned {
			resignations++
		}
	}
	return max(own, resignations/2)
}

// wrote records an acknowledged write. A NOSPACE alarm lets deletes pass, so only puts count.
func (c *quorumChecker) wrote(op *operation) {
	if op.kind != opUnique && op.kind != opPut {
		return
	}
	if c.quorum != nil && c.w.queue.now-c.began > 2*electionTimeout {
		c.w.count.Faults[longOutages]++
	}
	c.lastWrite, c.quorum = c.w.queue.now, nil
}

// sample is called after each event, and looks at the cluster once per tick.
func (c *quorumChecker) sample() {
	w, now := c.w, c.w.queue.now
	if now-c.sampled < raftnode.DefaultTick {
		return
	}
	c.sampled = now
	if !c.seesAllFaults() || c.fullLeaderMayStay() || !c.stillHealthy() {
		c.quorum = nil
		return
	}
	if c.quorum == nil && !c.begin() {
		return
	}
	c.grace = max(c.grace, c.backoffGrace()+c.snapshotGrace())
	if now-c.began > w.onSlowClock(writeLimit+c.grace)+trialHops*w.opt.DelayMean {
		w.violation("the quorum %v has been healthy for %v, and the cluster accepted no put: %s", c.quorum, now-c.began, w.check.describe())
	}
	if now-c.probed >= probeInterval {
		c.probed = now
		for _, p := range c.quorum {
			if n := w.node(p.member); n.raft != nil {
				w.load.attempt(n, opUnique)
			}
		}
	}
}

// seesAllFaults reports whether every fault is one that healthy and connected know. Random loss leaves no link healthy.
func (c *quorumChecker) seesAllFaults() bool {
	w := c.w
	randomLoss := w.opt.Loss > 0 || w.opt.Garble > 0 || w.opt.PieceTrouble > 0
	return c.inTrial || w.faulty && !randomLoss && w.net.lose == nil
}

// fullLeaderMayStay is L3's exception.
func (c *quorumChecker) fullLeaderMayStay() bool {
	lead := c.w.newestLeader()
	return lead != nil && lead.manualPlacement && lead.fullUntil > 0
}

// backoffGrace is one of L1's exceptions. After repeated attempts, a leader keeps its term for longer if its messages are lost, if the
// cluster lacks space, or if the outage began with its term.
func (c *quorumChecker) backoffGrace() time.Duration {
	w, fitness := c.w, c.w.check.fitness
	lead := w.newestLeader()
	if lead == nil {
		return 0
	}
	backoff := c.backoff(lead)
	losesMessages := slices.ContainsFunc(w.net.linksOf(lead), w.net.dropsSome)
	lacksSpace := lead.fullUntil > 0 || lead.view != nil && lead.view.NoSpace()
	newTerm := c.lastWrite < fitness.termSince+w.onSlowClock(timeouts.LinkUnits*electionTimeout)
	repeated, backsOff := backoff >= 2, losesMessages || lacksSpace || newTerm
	if !repeated || !backsOff {
		return 0
	}
	return 2 * shortestTerm(backoff)
}

// snapshotGrace is another exception: a member of the quorum waits for a snapshot that a fault keeps the leader from delivering.
func (c *quorumChecker) snapshotGrace() time.Duration {
	const chunkTimeout = 30 * time.Second
	w, lead := c.w, c.w.newestLeader()
	if lead == nil {
		return 0
	}
	cannotRead := lead.hangs("snap") || lead.hangs("flush") || lead.hangs("apply")
	for _, p := range c.quorum {
		needsSnapshot := w.node(p.member).stat.Last+1 < lead.stat.First
		connected := w.net.healthy(link{lead.id, p.member}) && w.net.healthy(link{p.member, lead.id})
		if needsSnapshot && (cannotRead || !connected) {
			return chunkTimeout
		}
	}
	return 0
}

// begin looks for a healthy quorum if no put has succeeded for a while.
func (c *quorumChecker) begin() (found bool) {
	w, silence := c.w, clientSilence
	if c.inTrial {
		silence = probeInterval
	}
	if w.queue.now-c.lastWrite < silence {
		return false
	}
	healthy := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return !n.healthy() })
	for set := 1; set < 1<<len(healthy); set++ {
		var quorum []process
		for i, n := range healthy {
			if set&(1<<i) != 0 {
				quorum = append(quorum, process{n.id, n.life})
			}
		}
		if c.isHealthyQuorum(quorum) {
			c.quorum, c.began, c.probed, c.grace = quorum, w.queue.now, 0, 0
			return true
		}
	}
	return false
}

func (c *quorumChecker) stillHealthy() bool { return c.quorum == nil || c.isHealthyQuorum(c.quorum) }

func (c *quorumChecker) isHealthyQuorum(quorum []process) bool {
	for _, p := range quorum {
		n := c.w.node(p.member)
		if n == nil || n.life != p.life || !n.healthy() {
			return false
		}
		if slices.ContainsFunc(quorum, func(peer process) bool { return !c.w.net.healthy(link{p.member, peer.member}) }) {
			return false
		}
	}
	return c.w.everyQuorum(func(n *node) bool { return slices.Contains(quorum, process{n.id, n.life}) })
}

// healthy reports whether a node runs, and no injected fault affects it.
func (n *node) healthy() bool {
	now := n.w.queue.now
	runs := n.raft != nil && !n.paused && now-n.awayAt > raftnode.DefaultTick
	slow := n.slowSyncs.until > now || slices.ContainsFunc(lanes[:], func(lane string) bool { return n.stalled[lane] > now })
	diskFails := n.fullUntil > 0 || n.failing != nil || n.lying
	wrongData := n.harmed() || n.disks.original != nil
	return runs && !slow && !diskFails && !wrongData
}

func (n *network) healthy(l link) bool {
	return !n.cut[l] && n.clogged[l] <= n.w.queue.now && !n.dropsSome(l)
}
