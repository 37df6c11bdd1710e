package sim

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// commitChecker keeps the committed history, which is ahead of the model's applied history. Whatever a message or a status calls committed
// must be in that history, or must extend it with entries that a quorum has synced. Every later leader must have all of it.
type commitChecker struct {
	c    *checker
	last entryID
	term uint64 // in which last was committed
	// logs has, by member, the last entry of each term that it is known to have synced.
	logs map[uint64][]entryID
}

// index returns the highest index that any node has taken for committed.
func (k *commitChecker) index() uint64 { return max(k.last.index, k.c.model.index) }

func (k *commitChecker) stored(member uint64, e entryID) {
	log := k.logs[member]
	for i := len(log) - 1; i >= 0; i-- {
		if log[i].term == e.term {
			log[i].index = max(log[i].index, e.index)
			return
		}
	}
	k.logs[member] = append(log, e)
}

// hasSynced reports whether a member has an entry on its disk, or had it there.
func (k *commitChecker) hasSynced(member uint64, e entryID) bool {
	has := func(last entryID) bool { return k.c.terms.contains(last, e) }
	if slices.ContainsFunc(k.logs[member], has) {
		return true
	}
	n := k.c.w.node(member)
	return n != nil && (n.walCorrupted() || has(k.c.synced(n).last))
}

// advance takes a commit index in the log of a term's leader. Only such a statement can extend the history.
func (k *commitChecker) advance(n *node, what string, term, index uint64) {
	e := k.c.terms.entry(term, index)
	if index <= k.index() {
		k.claim(n, what, e)
		return
	}
	// An entry of an earlier term is committed only together with the leader's first entry (Raft paper, figure 8).
	proof := entryID{max(index, k.c.terms.leaders[term].base.index+1), term}
	quorum := func(v apply.Voters) bool { return v.Elect(func(id uint64) bool { return k.hasSynced(id, proof) }) }
	switch {
	case k.last.index > 0 && !k.c.terms.contains(e, k.last):
		k.c.w.violation("node %d: %s calls %v committed, which does not follow the committed %v", n.id, what, e, k.last)
	case !quorum(k.c.model.members().voters()) && !slices.ContainsFunc(k.c.w.votes.all(), quorum):
		k.c.w.violation("node %d: %s calls %v committed, but no quorum has synced %v", n.id, what, e, proof)
	}
	k.last, k.term = e, term
}

// claim checks that an entry is in the history.
func (k *commitChecker) claim(n *node, what string, e entryID) {
	k.claimIndex(n, what, e.index)
	if e.index > 0 && e.index <= k.last.index && !k.c.terms.contains(k.last, e) {
		k.c.w.violation("node %d: %s calls %v committed, but the history has %v", n.id, what, e, k.c.terms.entry(k.last.term, e.index))
	}
}

func (k *commitChecker) claimIndex(n *node, what string, index uint64) {
	if index > k.index() {
		k.catchUp(n)
	}
	if index > k.index() {
		k.c.w.violation("node %d: %s calls index %d committed, but the history ends at %d", n.id, what, index, k.index())
	}
}

// catchUp takes a commit index that a node has not published yet.
func (k *commitChecker) catchUp(n *node) {
	if n.raft != nil {
		k.published(n, n.raft.Status())
	}
}

func (k *commitChecker) published(n *node, s raftnode.Status) {
	switch {
	case s.Role == raft.StateLeader:
		k.advance(n, "its status", s.Term, s.Commit)
	case s.Commit > k.index():
		// The node has committed by itself, as a follower or as the leader. It may have learned of a later term in the same turn.
		k.advance(n, "its status", k.termOfQuorum(n, s), s.Commit)
	}
}

// termOfQuorum returns the term since a node's last status in which the most members have synced an entry at its commit index.
func (k *commitChecker) termOfQuorum(n *node, s raftnode.Status) uint64 {
	best, most := s.Term, 0
	for term := n.shown.Term; term <= s.Term; term++ {
		count := k.c.model.members().voters().Count(func(id uint64) bool { return k.hasSynced(id, entryID{s.Commit, term}) })
		if count > most {
			best, most = term, count
		}
	}
	return best
}

// elected checks the Leader Completeness property.
func (k *commitChecker) elected(n *node, term uint64, base entryID) {
	if k.last.index > 0 && term > k.term && !k.c.terms.contains(base, k.last) {
		k.c.w.violation("node %d is elected in term %d with a log that ends with %v, and lacks the committed %v", n.id, term, base, k.last)
	}
}

// snapshot checks the position and the configuration of a snapshot.
func (k *commitChecker) snapshot(n *node, e entryID, conf *raftpb.ConfState) {
	if e.index == 0 {
		return // a probe
	}
	k.claim(n, "a snapshot", e)
	if want := k.c.model.membersAt(e.index).voters(); !slices.Equal(conf.GetVoters(), want) {
		k.c.w.violation("node %d sends a snapshot at %v with the voters %d, but the history has %d", n.id, e, conf.GetVoters(), want)
	}
}
