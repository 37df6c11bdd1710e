package raftnode

import (
	"strings"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// A change of members that does not come to its end holds up the next one, and may hold up writes: some member does not store what it was
// sent. Whoever operates the cluster has to know which.

// SettlingPatience is how long a change may take before the log and the status say for whom it waits.
const SettlingPatience = 10 * time.Second

// delay is how long the change under way takes, and how long other commands have been waiting for it.
type delay struct {
	change uint64        // its index, 0 if there is none
	since  time.Duration // when this node first saw it, on the clock of leases
	took   time.Duration // since then, in whole seconds
	waits  string        // the members that the leader waits for, once it takes too long
	logged uint64        // the last change that the log told of
	held   time.Duration // since when commands wait, on the node's clock; 0: none do
}

// changeUnderWay returns the index of a change of members that is not settled, as far as this node knows; 0 if there is none. Only the leader
// knows of one that is not applied.
func (n *Node) changeUnderWay() uint64 {
	switch c := &n.changes; {
	case n.view == nil:
		return 0
	case !n.view.Settled():
		return n.view.Roster.Change
	case n.leads() && c.index > n.applied && c.id.Member != 0:
		return c.index
	}
	return 0
}

func (n *Node) tickDelay() {
	d, change, now := &n.delay, n.changeUnderWay(), n.live.now()
	if !n.leads() {
		n.release()
	}
	if change != d.change {
		d.change, d.since = change, now
	}
	d.took, d.waits = 0, ""
	if change == 0 {
		return
	}
	d.took = (now - d.since).Truncate(time.Second)
	if d.took < SettlingPatience || !n.leads() {
		return
	}
	d.waits = n.lagging()
	if d.logged != change {
		d.logged = change
		n.logger.Warn("a change of members does not come to its end: members have not stored or applied it", "change-index", change, "waiting-for", d.waits,
			"elapsed", d.took)
	}
}

// lagging names the voters that have not stored what the change waits for. If all have, this node itself has not applied it.
func (n *Node) lagging() string {
	index := n.changes.index
	if index <= n.applied { // a new leader found the change in its log
		index = n.lastIndex()
	}
	stored := map[uint64]bool{}
	n.raw.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) { stored[id] = pr.Match >= index })
	var names []string
	for _, id := range n.mem.voters() {
		if !stored[id] {
			names = append(names, n.nameOf(id))
		}
	}
	if names == nil {
		return n.nameOf(n.self.Member)
	}
	return strings.Join(names, ", ")
}

// othersGo tells whether the leader may propose what does not change the members, and takes the time for which that has to wait.
func (n *Node) othersGo() bool {
	goes := n.changeMembers()
	switch {
	case goes:
		n.release()
	case n.delay.held == 0 && len(n.queue) > 0:
		n.delay.held = n.env.Clock.Now()
	}
	return goes
}

// release ends the time for which commands waited for a change.
func (n *Node) release() {
	if d := &n.delay; d.held > 0 {
		observe(n.cfg.Observe.Held, n.env.Clock.Now()-d.held)
		d.held = 0
	}
}
