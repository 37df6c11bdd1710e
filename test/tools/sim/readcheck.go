package sim

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// readChecker checks that read indexes and linearizable reads cover every entry that any node had committed before the request. That includes
// every acknowledged write. A read index must also cover the entries that its leader has allowed a follower to commit.
type readChecker struct {
	c          *checker
	requests   map[string]uint64 // by the context of a MsgReadIndex: the commit index when it was first sent
	leaderAcks map[uint64]uint64 // by term: the highest index that its leader has acknowledged
	auth       []authRead        // that skipped entries which the model has not replayed yet
}

// authRead is an AuthOnly read that began at a commit index, and got an older view.
type authRead struct{ node, commit, view uint64 }

func (r *readChecker) requested(m *raftpb.Message) {
	if context := string(m.GetEntries()[0].GetData()); r.requests[context] == 0 {
		r.requests[context] = r.c.commits.index()
	}
}

func (r *readChecker) acknowledged(n *node, m *raftpb.Message) {
	if term := m.GetTerm(); r.c.terms.leaders[term].member == n.id {
		r.leaderAcks[term] = max(r.leaderAcks[term], m.GetIndex())
	}
}

func (r *readChecker) responded(n *node, m *raftpb.Message) {
	if commit := r.requests[string(m.GetEntries()[0].GetData())]; m.GetIndex() < commit {
		r.c.w.violation("node %d sends the read index %d, but index %d was committed before the request", n.id, m.GetIndex(), commit)
	}
	if acked := r.leaderAcks[m.GetTerm()]; m.GetIndex() < acked {
		r.c.w.violation("node %d sends the read index %d, but has allowed a follower to commit index %d", n.id, m.GetIndex(), acked)
	}
}

// start begins a read on a running node, and checks the view that it gets.
func (r *readChecker) start(n *node, read *raftnode.Read) {
	commit, done := r.c.commits.index(), read.Done
	read.Done = func(v *apply.View, err error) {
		switch {
		case err != nil || v.Index >= commit:
		case read.AuthOnly:
			r.c.w.count.EarlyAuthReads++
			r.auth = append(r.auth, authRead{n.id, commit, v.Index})
			r.checkAuth()
		default:
			r.c.w.violation("node %d serves a read at index %d, but index %d was committed before it began", n.id, v.Index, commit)
		}
		done(v, err)
	}
	n.guard(func() { n.raft.ReadIndex(read) })
}

// checkAuth checks that the entries which AuthOnly reads have skipped change no users or roles.
func (r *readChecker) checkAuth() {
	r.auth = slices.DeleteFunc(r.auth, func(a authRead) bool {
		if changed := r.c.model.whoAt(a.commit).from; changed > a.view {
			r.c.w.violation("node %d served the users of index %d, but a change at index %d was committed before the read began",
				a.node, a.view, changed)
		}
		return a.commit <= r.c.model.index
	})
}
