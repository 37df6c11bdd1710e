package raftnode

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// refuseTooNew answers what this node's clients asked for and the leader would not understand.
func (n *Node) refuseTooNew() {
	known := max(n.door.Level(n.leader), n.level())
	if known >= apply.Level {
		return
	}
	for _, q := range slices.Clone(n.queue) {
		if q.own != nil && !q.own.finished && apply.LevelOf(q.Request) > known {
			n.pending.finish(q.ID.Counter, apply.Response{}, fmt.Errorf("%w: %s", tooNew(q.Request), n.nameOf(n.leader)))
		}
	}
}

// tooNew says that not all members understand a request.
func tooNew(request []byte) error {
	if apply.IsAboutMembers(request) {
		return ErrOldMembers
	}
	return ErrOldForUsers
}

// understood makes sure that all members understand a request, before the first one of its kind: earlier builds stop at a change of members,
// and do not know users. The level of the replicated state says so. It is raised no further than the request needs, once all that are alive have
// said that they know that level. Who is down does not prevent that, for it may be the one to remove.
func (n *Node) understood(request []byte) error {
	level := apply.LevelOf(request)
	if n.level() >= level {
		return nil
	}
	var old []string
	var met []apply.Seat
	for _, m := range n.view.Members {
		if m.ID != n.self.Member && n.live.alive(m.ID) && n.door.Level(m.ID) < level {
			old = append(old, n.nameOf(m.ID))
		}
		if directory, ok := n.directoryOf(m.ID); ok {
			met = append(met, apply.Seat{Member: m.ID, Incarnation: directory})
		}
	}
	if len(old) > 0 {
		return fmt.Errorf("%w: %s", tooNew(request), strings.Join(old, ", "))
	}
	if !n.live.conclusive() {
		return errNotYet
	}
	if !n.mem.voters().Elect(n.live.alive) {
		return ErrUnhealthy
	}
	if n.raw.Propose(apply.LevelEntry(level, met)) == nil {
		n.changes.index = n.lastIndex() + 1
	}
	return errNotYet
}
