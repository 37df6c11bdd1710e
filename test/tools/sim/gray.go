package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	manualTransfers = "leadership transfers to random members"
	deletedLogs     = "WALs deleted under a running leader"
	grayTrials      = "gray failures that the cluster worked around"

	impairedLimit   = 4 * electionTimeout  // until a member that cannot serve says so
	placementLimit  = 14 * electionTimeout // for the detection and the first waiting period
	slowDisk        = 400 * time.Millisecond
	congestionDelay = 700 * time.Millisecond
)

// transfers move leadership to random members in the first phase, because placement makes transfers routine.
type transfers struct {
	noFault
	every time.Duration
}

func (f *transfers) draw(rng *rand.Rand, _ *Options) {
	if rng.IntN(6) == 0 {
		f.every = electionTimeout
	}
}

func (*transfers) floors() []floor {
	return []floor{
		{42, manualTransfers, 500, func(c *Counts) int { return c.Faults[manualTransfers] }},
		{42, grayTrials, 300, func(c *Counts) int { return c.Faults[grayTrials] }},
		{42, deletedLogs, 5, func(c *Counts) int { return c.Faults[deletedLogs] }},
		{43, priorityTrials, 40, func(c *Counts) int { return c.Faults[priorityTrials] }},
	}
}

func (f *transfers) plan(w *world) {
	w.every(f.every, func() {
		from, to := w.nodes[w.rng.IntN(len(w.nodes))], w.nodes[w.rng.IntN(len(w.nodes))]
		if from.raft != nil && !from.paused && from.stat.Leader == from.id {
			w.count.Faults[manualTransfers]++
			from.guard(func() { from.raft.TransferLeadership(to.id, func(error) {}) })
		}
	})
}

// grayFailure is a trial with one lasting, partial failure. Leadership has to move if that helps, and then has to stay.
type grayFailure struct {
	*world
	lead    *node // before the failure
	term    uint64
	changes int // of the leader, up to term
	puts    []*operation
}

func (w *world) grayTrial() {
	if w.seed%4 != 3 {
		return
	}
	g := w.beginGrayFailure(nil)
	if g == nil {
		return
	}
	kinds := []func(){
		g.blockedLeader, g.blockedEverywhere, g.busyFollowers, g.brokenLink, g.slowLeader, g.slowWhileLeading, g.equallySlow, g.exit,
		g.congestedLeader, g.deletedLog,
	}
	kind := w.seed / 4 % uint64(len(kinds))
	w.trace.event(w.queue.now, g.lead.id, "trial: gray failure", kind)
	kinds[kind]()
	g.end()
	w.count.Faults[grayTrials]++
}

// beginGrayFailure restarts all nodes, with a higher priority for one node unless that is nil. It returns nil if the cluster does not suit
// the trial.
func (w *world) beginGrayFailure(preferred *node) *grayFailure {
	if len(w.nodes) < 3 || w.failure != "" || !w.converged() || w.nodes[0].stat.Voters != len(w.nodes) {
		return nil
	}
	if w.opt.Impostors > 0 { // after cloneTrial, peers may refuse a node that restarts
		return nil
	}
	w.preferred = preferred
	w.net.constant = time.Millisecond
	for _, n := range w.nodes { // resets the backoffs of the first phase
		n.crash(false)
	}
	clear(w.check.quorum.attempts)
	for _, n := range w.nodes {
		n.start()
	}
	w.wait(5 * electionTimeout)
	w.within(progressLimit, func() bool { return w.leaderNode() != nil && w.converged() }, "no leader after a restart of all nodes")
	if w.failure != "" {
		return nil
	}
	return &grayFailure{world: w, lead: w.leaderNode(), term: w.leaderNode().stat.Term}
}

func (g *grayFailure) end() {
	w := g.world
	w.net.heal()
	w.net.lose, w.slowDisk, w.net.congested, w.net.pingsStuck = nil, nil, 0, false
	w.within(w.opt.Heal, func() bool {
		return w.converged() && w.everyNode(func(n *node) bool { return !n.stat.Impaired })
	}, "a gray failure has ended, and the nodes did not all recover")
	g.checkPuts()
	w.net.constant = 0
}

// blockedLeader loses the leader's entries, or their acknowledgements. The latter puts commands into the log twice.
func (g *grayFailure) blockedLeader() {
	acks := g.rng.IntN(2) == 0
	g.net.lose = func(l link, m *peerpb.Message) bool {
		if acks {
			return (l.from == g.lead.id || l.to == g.lead.id) && m.GetRaft().GetType() == raftpb.MsgAppResp
		}
		return (l.from == g.lead.id || l.to == g.lead.id) && replicates(m)
	}
	g.expectChanges(3*electionTimeout+impairedLimit, 1, 1)
	g.expectImpaired(g.lead)
	if from := g.leaderNode(); !acks && from != nil && g.failure == "" { // a further leader change must not send clients back to it
		to := g.nodes[slices.IndexFunc(g.nodes, func(n *node) bool { return n != from && n != g.lead })]
		from.guard(func() { from.raft.TransferLeadership(to.id, func(error) {}) })
		g.within(electionTimeout, func() bool {
			if !g.lead.stat.Impaired {
				g.violation("node %d accepts clients during a leader change, although it stores nothing", g.lead.id)
			}
			leader := g.leaderNode()
			return leader != nil && leader != from
		}, "leadership was not transferred")
		g.expectChanges(electionTimeout, 2, 2)
		g.expectImpaired(g.lead)
	}
}

// blockedEverywhere is a fault that no election repairs, so resignations have to back off.
func (g *grayFailure) blockedEverywhere() {
	g.net.lose = func(_ link, m *peerpb.Message) bool { return m.GetRaft().GetType() == raftpb.MsgAppResp }
	g.expectChanges(time.Minute, 1, 3*len(g.nodes)+2)
}

// busyFollowers keep the leader from committing, which is no reason to resign.
func (g *grayFailure) busyFollowers() {
	const length = 5 * electionTimeout
	for _, n := range g.nodes {
		if n != g.lead {
			n.stall("apply", g.onSlowClock(length)+electionTimeout)
		}
	}
	g.put(g.lead)
	g.wait(electionTimeout / 2)
	g.net.lose = func(_ link, m *peerpb.Message) bool { return replicates(m) } // as their backpressure does
	g.put(g.lead)
	g.expectChanges(length, 0, 0)
}

// brokenLink cuts one direction or both between the leader and a follower.
func (g *grayFailure) brokenLink() {
	follower, directions := g.another(g.lead), 1+g.rng.IntN(3)
	g.net.cut[link{g.lead.id, follower.id}], g.net.cut[link{follower.id, g.lead.id}] = directions&1 != 0, directions&2 != 0
	g.expectChanges(impairedLimit, 0, 0)
	g.expectImpaired(follower)
	g.expectChanges(placementLimit, 1, 1)
	g.expectImpaired(nil)
	g.slowDisk = func(n *node) bool { return n != g.lead && n != follower } // speed must not override links
	g.expectChanges(placementLimit, 1, 1)
}

// slowLeader has to hand over unless an operator has chosen it. Meanwhile its disk must not delay the followers' clients.
func (g *grayFailure) slowLeader() {
	if g.rng.IntN(2) == 0 {
		from := g.lead
		g.lead = g.another(from)
		from.guard(func() { from.raft.TransferLeadership(g.lead.id, func(error) {}) })
		g.expectChanges(electionTimeout, 1, 1)
	}
	g.slowDisk = func(n *node) bool { return n == g.lead }
	g.put(g.lead)
	g.wait(slowDisk / 8)
	op := g.put(g.another(g.lead))
	g.wait(slowDisk * 3 / 4)
	if op.end == 0 {
		g.violation("a write through a follower waits for the leader's slow disk")
	}
	g.expectChanges(placementLimit, 1, 1)
}

// congestedLeader has to hand over before the ordinary waiting period ends, also if the congestion holds up its pings.
func (g *grayFailure) congestedLeader() {
	g.net.congested = g.lead.id
	stuck := g.seed%8 == 3 && g.opt.MaxPending != 1 // with one write at a time, the leader is not congested between writes
	idle, puts := 3*electionTimeout, 40
	if stuck { // only the followers' findings make it resign this soon
		idle, puts = electionTimeout, 30
	}
	g.wait(idle)
	g.net.pingsStuck = stuck
	for range puts {
		g.put(g.lead)
		g.wait(electionTimeout / 10)
	}
	g.expectChanges(electionTimeout/2, 1, 1)
	g.expectChanges(placementLimit, 1, 1)
}

func (n *network) congestion(l link) time.Duration {
	if l.from == n.congested {
		return congestionDelay
	}
	return 0
}

// slowWhileLeading makes whichever node leads slow. Each node may be tried once.
func (g *grayFailure) slowWhileLeading() {
	g.slowDisk = func(n *node) bool { return n.stat.Leader == n.id }
	g.expectChanges(75*time.Second, 1, len(g.nodes)-1)
}

func (g *grayFailure) equallySlow() {
	g.slowDisk, g.net.constant = func(*node) bool { return true }, 25*time.Millisecond
	g.expectChanges(placementLimit, 0, 0)
}

// deletedLog deletes the WAL of the leader while it runs. It must store nothing more and hand over. Its peers supply the log after a restart.
func (g *grayFailure) deletedLog() {
	n := g.lead
	if g.opt.ScrubEvery > 0 || !g.spares(n) { // a scrub would rewrite the log
		return
	}
	g.wait(electionTimeout) // for the writes in progress
	n.rememberLog()
	n.fs.SetHook(nil) // the operator deletes the files, not the node
	for _, s := range n.segments() {
		n.remove("wal/" + s)
	}
	if err := n.fs.SyncDir("wal"); err != nil { // or a later power cut would bring some of them back
		panic(err)
	}
	n.fs.SetHook(n.operation)
	n.hurt, n.lying = true, true // what it has acknowledged is no longer on its disk
	g.count.Rotted++
	g.count.Faults[deletedLogs]++
	stored := n.stat.LogBytes
	g.expectChanges(3*electionTimeout+impairedLimit, 1, 1)
	if n.stat.LogBytes != stored {
		g.violation("node %d has stored entries in its deleted WAL", n.id)
	}
	n.crash(false)
	n.lying = false
	n.start()
}

// exit kills the leader. The survivors must elect one of them quickly, and without a split vote.
func (g *grayFailure) exit() {
	if g.rng.IntN(2) == 0 {
		g.net.constant = 25 * time.Millisecond
		g.wait(6 * electionTimeout) // until the pings have measured it
	}
	term, limit := g.term, 3*noticeLoss+30*g.net.constant
	g.lead.kill()
	g.wait(limit)
	if g.observe(); g.term != term+1 {
		g.violation("%v after the exit of the leader of term %d, the last leader had term %d", limit, term, g.term)
	}
	g.lead.frozen = false
	g.lead.start()
	g.leaderlessEverywhere()
}

// leaderlessEverywhere loses all Raft messages, but no pings. Only a node that reaches nobody may then redirect its clients.
func (g *grayFailure) leaderlessEverywhere() {
	g.within(progressLimit, g.converged, "the former leader did not catch up")
	g.net.lose = func(_ link, m *peerpb.Message) bool { return m.GetRaft() != nil }
	if leader := g.leaderNode(); leader != nil {
		g.within(5*electionTimeout/2, func() bool { return leader.stat.Impaired }, "a leader has lost its quorum, and is not impaired")
	}
	g.within(requestLimit, func() bool {
		return g.everyNode(func(n *node) bool { return n.stat.Impaired && !n.stat.Redirects })
	}, "all nodes report that they have no leader, and one redirects its clients")
	g.net.isolate(g.lead)
	g.within(requestLimit, func() bool { return g.lead.stat.Redirects }, "an isolated node does not redirect its clients")
}

func (g *grayFailure) put(n *node) *operation {
	op := g.load.attempt(n, opUnique)
	g.puts = append(g.puts, op)
	return op
}

func (g *grayFailure) observe() {
	for _, n := range g.nodes {
		if n.stat.Leader == n.id && n.stat.Term > g.term {
			g.term = n.stat.Term
			g.changes++
		}
	}
}

// expectChanges writes through all nodes in turn for a while, and then checks the number of leader changes since the trial began.
func (g *grayFailure) expectChanges(length time.Duration, least, most int) {
	for end := g.queue.now + g.onSlowClock(length); g.queue.now < end && g.failure == ""; g.observe() {
		g.put(g.nodes[len(g.puts)%len(g.nodes)])
		g.wait(electionTimeout / 2)
	}
	if g.changes < least || g.changes > most {
		g.violation("the leader changed %d times in a gray failure, want %d to %d: %s", g.changes, least, most, g.check.describe())
	}
}

// expectImpaired checks that only one node, or none, redirects its clients, and that the others serve them.
func (g *grayFailure) expectImpaired(impaired *node) {
	for _, n := range g.nodes {
		if n.stat.Impaired != (n == impaired) || n.stat.Redirects != n.stat.Impaired {
			g.violation("node %d reports impaired=%t, redirects=%t in a gray failure: %s", n.id, n.stat.Impaired, n.stat.Redirects, g.check.describe())
		}
	}
	g.within(electionTimeout, g.writes(1, impaired), "the nodes that are not impaired accepted no write")
}

// checkPuts checks that no put ran twice, and that no acknowledged put is lost.
func (g *grayFailure) checkPuts() {
	for _, op := range g.puts {
		if g.failure != "" {
			return
		}
		res, err := g.lead.view.KV.Range([]byte(op.key), nil, mvcc.RangeOptions{})
		if err != nil || op.acked && len(res.KVs) == 0 || len(res.KVs) > 0 && res.KVs[0].Version != 1 {
			g.violation("key %s was put once in a gray failure (acknowledged: %t), and is now %v (%v)", op.key, op.acked, res.KVs, err)
		}
	}
}
