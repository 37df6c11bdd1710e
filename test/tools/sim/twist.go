package sim

import (
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Memory lies, too: what a node applies is not quite what it has in its log. Every checksum is made after that, so that
// nothing fails one; only the history hash tells. The node must find out at the next comparison, and its state must be
// replaced. Until then it serves what is wrong: what clients read from it is not judged, and nothing else is let pass.
// After an added or omitted write its revisions are wrong too, so a write through it counts as one with an unknown outcome.
//
// A minority of the nodes at the most has diverged or is damaged at any time (see rot.go), or the majority would be wrong.
// For that reason, a node that gives its state away before it has found out loses it: the receiver of a snapshot has no hash to
// verify it with, and would diverge too. A wrong hash that a node has reported outlives its wrong state, and counts until there is a
// verdict: a second node must not come to the same hash meanwhile.

// twistKind is how an entry is changed. Leases, users and members are never affected.
type twistKind int

const (
	otherValue   twistKind = iota
	omittedWrite           // a put does nothing
	addedWrite             // a delete or a compaction becomes a put
	twistKinds
)

const (
	missingKey = "missing" // is never put

	divergedAhead   = "diverged states with a higher revision"
	divergedBehind  = "diverged states with a lower revision"
	canceledWatches = "watches canceled after a divergence"
)

// twist is what a node's memory does and did.
type twist struct {
	kind  twistKind
	armed bool   // the next suitable entry is changed
	index uint64 // of the entry that was, until the state is known to be sound again; 0: none
	// proven says that the hash was seen to differ from the others'; an entry that did nothing leaves no trace.
	proven bool
	found  bool // the node knows
	reborn bool // it has started since, perhaps from before the entry
	// told is how far the node had applied when its state was last sound again, until what it may have reported before that is
	// of no more consequence; 0: nothing.
	told uint64
}

func (t *twist) harms() bool { return t.armed || t.index > 0 }

// twists change what nodes apply.
type twists struct{ noFault }

func (twists) floors() []floor {
	return []floor{
		{16, "states that differed from the log, found and rebuilt", 1_500, func(c *Counts) int { return c.Rebuilt }},
		{16, divergedAhead, 200, func(c *Counts) int { return c.Faults[divergedAhead] }},
		{16, divergedBehind, 200, func(c *Counts) int { return c.Faults[divergedBehind] }},
		{16, canceledWatches, 200, func(c *Counts) int { return c.Faults[canceledWatches] }},
	}
}

func (twists) calm(n *node) { n.twist.armed = false }

func (twists) trial(w *world) {
	if w.opt.CheckEvery > 0 && len(w.nodes) > 1 {
		w.twistTrial(true)
		w.twistTrial(false)
		w.twistPairTrial()
	}
}

func (twists) plan(w *world) {
	if w.opt.CheckEvery > 0 {
		w.every(8*time.Second, func() { w.nodes[w.rng.IntN(len(w.nodes))].arm() })
	}
}

func (n *node) arm() {
	if n.raft == nil || n.twist.harms() || n.mayBeRefused() || !n.w.mayDiverge(n) {
		return
	}
	n.w.trace.event(n.w.queue.now, n.id, "twist")
	n.twist = twist{kind: twistKind(n.rng.IntN(int(twistKinds))), armed: true, told: n.twist.told}
}

// mayDiverge tells whether the majority would be right if this node, too, had another history.
func (w *world) mayDiverge(n *node) bool {
	return w.everyQuorum(func(o *node) bool { return o != n && !o.harmed() && !o.reportCounts() })
}

// reportCounts tells whether a check waits for its verdict to which this node may have reported the hash of a wrong state.
func (n *node) reportCounts() bool {
	t := &n.twist
	if t.told == 0 {
		return false
	}
	for _, o := range n.w.nodes {
		if v := o.view; v != nil && (v.Check.Index > t.told || v.Check.Decided && v.Index >= t.told) {
			t.told = 0
			return false
		}
	}
	return true
}

// beforeApply changes an entry. It skips those that were applied before, because the node may have reported their hash.
func (n *node) beforeApply(entries []*raftpb.Entry) []*raftpb.Entry {
	if n.committing() {
		n.w.count.AppliedBesideCommits += len(entries)
	}
	if !n.twist.armed {
		return entries
	}
	for i, e := range entries {
		if e.GetIndex() <= n.furthest {
			continue
		}
		if changed := n.twist.kind.change(e); changed != nil {
			n.w.count.Twisted++
			n.w.trace.event(n.w.queue.now, n.id, "applies another command", e.GetIndex(), uint64(n.twist.kind))
			n.twist = twist{kind: n.twist.kind, index: e.GetIndex(), told: n.twist.told}
			n.w.watch.noteDivergence(n)
			entries = slices.Clone(entries)
			entries[i] = changed
			break
		}
	}
	return entries
}

// change returns e with another last command, or nil if that command does not suit the kind.
func (k twistKind) change(e *raftpb.Entry) *raftpb.Entry {
	commands, err := apply.DecodeBatch(e.GetData())
	if err != nil || len(commands) == 0 {
		return nil
	}
	r := &pb.InternalRaftRequest{}
	last := &commands[len(commands)-1]
	if last.IsCheck() || proto.Unmarshal(last.Request, r) != nil {
		return nil
	}
	switch {
	case k == otherValue && len(r.GetPut().GetValue()) > 0:
		r.Put.Value = append(r.Put.Value, '!')
	case k == omittedWrite && r.Put != nil && r.Put.Lease == 0:
		r.Put, r.DeleteRange = nil, &pb.DeleteRangeRequest{Key: []byte(missingKey)}
	case k == addedWrite && (r.DeleteRange != nil || r.Compaction != nil):
		r.Put, r.DeleteRange, r.Compaction = &pb.PutRequest{Key: []byte("k0"), Value: []byte("!")}, nil, nil
	default:
		return nil
	}
	if last.Request, err = proto.Marshal(r); err != nil {
		panic(err)
	}
	changed := proto.CloneOf(e)
	changed.Data = apply.EncodeBatch(commands)
	return changed
}

// misleads reports whether this node's revisions may differ from the cluster's, and with them the result of any request about keys.
func (n *node) misleads() bool { return n.twist.index > 0 && n.twist.kind != otherValue }

// diverged tells whether a state of this node up to an index is expected to differ from the others'.
func (n *node) diverged(index uint64) bool { return n.twist.index > 0 && index >= n.twist.index }

// follow takes note of what a node that may have diverged says about itself.
func (t *twist) follow(n *node, old, s raftnode.Status, serves bool) {
	if s.DivergedAt > 0 && s.DivergedAt != old.DivergedAt {
		switch {
		case t.index == 0 || s.DivergedAt < t.index:
			n.w.violation("node %d was found to have diverged at index %d, and has not: %s", n.id, s.DivergedAt, s.Damage)
		case !t.found:
			t.found = true
			n.w.count.Diverged++
			n.w.trace.event(n.w.queue.now, n.id, "found to have diverged", s.DivergedAt)
		}
		n.w.watch.noteDivergence(n)
	}
	if s.DivergedAt > 0 && serves {
		n.w.violation("node %d serves a state that it knows has diverged", n.id)
	}
	switch {
	case t.index == 0:
	case s.SnapshotsInstalled > old.SnapshotsInstalled:
		t.over(n)
	case t.reborn && s.Applied > 0:
		t.reborn, t.proven = false, false // its state may have been made anew: compareTwisted looks again
		if s.Applied < t.index {
			t.over(n)
		}
	}
}

// over ends it: the state in use has not met the changed entry.
func (t *twist) over(n *node) {
	if t.found {
		n.w.count.Rebuilt++
	}
	*t = twist{told: n.furthest}
}

// compareTwisted looks at nodes that may have diverged, once it is known which hash is right.
func (c *checker) compareTwisted() {
	for _, n := range c.w.nodes {
		t := &n.twist
		if t.index == 0 || t.reborn || t.proven || n.raft == nil || n.stat.Applied < t.index {
			continue
		}
		switch right, ok := c.hashes[n.stat.Applied]; {
		case !ok:
		case right != n.stat.HistoryHash:
			t.proven = true
			c.countShift(n.view)
		default: // the entry did nothing, or the state was made anew
			t.over(n)
		}
	}
}

// countShift counts in which direction the revision of a diverged view differs. v may be nil.
func (c *checker) countShift(v *apply.View) {
	switch {
	case v == nil:
	case v.KV.Revision() > c.model.moments[v.Index].revision:
		c.w.count.Faults[divergedAhead]++
	case v.KV.Revision() < c.model.moments[v.Index].revision:
		c.w.count.Faults[divergedBehind]++
	}
}

// tellsOn looks at what is sent about states. It returns false for a message that is not to arrive.
func (c *checker) tellsOn(n *node, m *peerpb.Message) bool {
	if f := m.GetSnapshotFetch(); f != nil && f.GetTerm() == 0 && n.stat.DivergedAt > 0 {
		if to := c.w.node(m.GetTo()); to != nil && to.twist.proven && to.twist.index <= n.stat.DivergedAt && to.stat.Applied >= f.GetIndex() {
			c.w.violation("node %d, found to have diverged at index %d, asks node %d for its state, which differed by then",
				n.id, n.stat.DivergedAt, m.GetTo())
		}
	}
	if s := m.GetSnapshotChunk(); s != nil && n.diverged(s.GetIndex()) {
		if n.stat.DivergedAt > 0 {
			c.w.violation("node %d gives away a state that it knows has diverged", n.id)
		}
		life := n.life
		c.w.queue.after(0, func() {
			if n.life == life {
				n.loseState()
			}
		})
		return false
	}
	return true
}

// loseState ends the process and deletes its state. It also withdraws a staged snapshot, which the next start could install.
func (n *node) loseState() {
	n.w.count.Withdrawn++
	n.crash(false)
	if db := n.stateFile(); db != "" && n.sizeOf(db) > 0 {
		n.remove(db)
	}
	if slices.Contains(n.fs.PeekDir("state"), "CURRENT.tmp") {
		n.remove("state/CURRENT.tmp")
	}
}

// twistTrial lets the leader, or a follower, diverge: it must be found and rebuilt in time, while the others take writes.
func (w *world) twistTrial(leader bool) {
	w.within(fullLimit, func() bool { return w.leaderNode() != nil }, "no leader that all follow")
	if w.failure != "" {
		return
	}
	n := w.leaderNode()
	if !leader {
		n = w.another(n)
	}
	if !w.mayDiverge(n) {
		// A corrupt state file has not been read yet, or a wrong report waits for its verdict. No sound majority would be left to repair from.
		return
	}
	w.trace.event(w.queue.now, n.id, "trial: twist")
	found, rebuilt := w.count.Diverged, w.count.Rebuilt
	write, deleting := w.writes(1<<30, nil), false
	w.within(fullLimit, func() bool {
		n.arm()
		if n.twist.kind != addedWrite {
			write()
		} else if !deleting {
			deleting = true
			w.load.send(w.another(n), &operation{kind: opDelete, key: missingKey}, func() { deleting = false })
		}
		return n.twist.proven
	}, "a node should have applied something else than the others")
	// A node that first finds earlier corruption of its state file replaces the diverged state, and leaves nothing for a comparison to find.
	corrupt := false
	replaced := func() bool { return corrupt && w.count.Diverged == found && n.twist.index == 0 }
	w.within(w.opt.CheckEvery+fullLimit, func() bool {
		corrupt = corrupt || n.foundCorruption()
		return w.count.Diverged > found || replaced()
	}, "a node has diverged, and was not found")
	w.within(stallLimit, w.writes(trialWrites, n), "a node has diverged, and writes through the others were not accepted")
	w.within(w.opt.CheckEvery+fullLimit, func() bool { return (w.count.Rebuilt > rebuilt || replaced()) && n.stat.Ready && w.settled() },
		"a node that had diverged was not rebuilt")
}

// twistPairTrial lets two of five nodes diverge at the same entry. Neither may rebuild its state from the other's.
func (w *world) twistPairTrial() {
	if w.seed%8 != 6 || len(w.nodes) < 5 || w.failure != "" {
		return
	}
	w.wait(w.opt.CheckEvery + electionTimeout) // until earlier wrong reports have their verdict
	w.trace.event(w.queue.now, 0, "trial: two twists")
	pair, write := w.nodes[:2], w.writes(1<<30, nil)
	for _, n := range pair {
		if n.arm(); n.twist.armed {
			n.twist.kind = otherValue
		}
	}
	w.within(fullLimit, func() bool {
		write()
		return !pair[0].twist.armed && !pair[1].twist.armed
	}, "two nodes should have applied something else than the others")
	w.within(2*w.opt.CheckEvery+fullLimit, func() bool { return !pair[0].twist.harms() && !pair[1].twist.harms() && w.settled() },
		"two nodes that had diverged were not both rebuilt")
}
