package sim

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// refusalChecker checks that a leader never both proposes and refuses a forwarded command, in either order, even if the refusal is lost.
// checker.answersFit checks the refusals that reach a client.
type refusalChecker struct {
	c       *checker
	refused map[commandTerm]bool // false for a proposed command
}

type commandTerm struct {
	id   messageID
	term uint64
}

func (r *refusalChecker) decided(id messageID, term uint64, refused bool) {
	key := commandTerm{id, term}
	if before, ok := r.refused[key]; ok && before != refused {
		r.c.w.violation("the leader of term %d has both refused and proposed command %d of node %d", term, id.counter, id.member)
	}
	r.refused[key] = refused
}

func (r *refusalChecker) refuses(n *node, m *peerpb.ForwardRefused) {
	if term := n.stat.Term; m.GetReason() != peerpb.ForwardRefused_NOT_LEADER && r.c.terms.leaders[term].member == n.id {
		for _, id := range m.GetIds() {
			r.decided(idOf(id), term, true)
		}
	}
}

func (r *refusalChecker) proposed(e *raftpb.Entry) {
	if e.GetType() != raftpb.EntryNormal {
		return
	}
	commands, _ := apply.DecodeBatch(e.GetData()) // an error means that the entry has none
	for _, c := range commands {
		r.decided(messageID{c.ID.Member, c.ID.Epoch, c.ID.Counter}, e.GetTerm(), false)
	}
}
