package raftnode

import (
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// A member that was removed goes on to vote and to acknowledge until it is told, by somebody who knows that the removal is settled. Before
// that the others may need it: the leader that removed it can die, and leave a quorum of the old members as the only one that can elect.

// endRemoved ends this node, after a peer said that it was removed. Whoever asked this node for that gets the answer: the settling entry, which
// others wait for, will not come here any more.
func (n *Node) endRemoved(by uint64) {
	if n.stopped {
		return
	}
	r := apply.Response{}
	if n.view != nil {
		r.Revision = n.view.KV.Revision()
	}
	for _, p := range slices.Clone(n.pending.order) { // an answer takes requests out
		if c, ok := apply.DecodeChange(p.Request); ok && c.Kind == apply.RemoveMember && c.Member == n.self.Member {
			n.pending.finish(p.id.Counter, r, nil)
		}
	}
	n.logger.Info("this member was removed from the cluster", "by", n.nameOf(by), "by-id", hex(by))
	n.halt()
	n.cfg.Failed(fmt.Errorf("%w, as reported by member %s", ErrRemoved, n.nameOf(by)))
}
