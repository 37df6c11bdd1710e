package sim

import "github.com/quorumkv/quorumkv/transport/peerpb"

// repairChecker checks the entries that members serve for the repair of a peer's WAL.
type repairChecker struct {
	c       *checker
	anchors map[messageID]entryID // by request: an entry of the lost log
}

func (r *repairChecker) fetched(n *node, m *peerpb.LogFetch) {
	r.anchors[idOf(m.GetId())] = entryID{m.GetKnownIndex(), m.GetKnownTerm()}
	if m.GetId().GetCounter() == 1 { // later requests continue after the fetched entries, which need not be committed
		r.c.commits.claimIndex(n, "a request for lost entries", m.GetIndex())
	}
}

func (r *repairChecker) served(n *node, m *peerpb.LogPiece) {
	terms, term := r.c.terms, r.anchors[idOf(m.GetId())].term
	if m.GetSource() == peerpb.LogPiece_LEADS {
		term = m.GetTerm()
		terms.leads(n, term)
		// The requester may have acknowledged any entry that the leader has inherited or sent.
		if next := terms.entry(term, m.GetLast()+1); next.term < term || terms.sentIn[next] > 0 {
			r.c.w.violation("node %d says that its log of term %d ends at index %d, but it has %v", n.id, term, m.GetLast(), next)
		}
	}
	for _, e := range m.GetEntries() {
		terms.inLog(n, term, entryID{e.GetIndex(), e.GetTerm()})
	}
	r.c.logsMatch(n, terms.entry(term, m.GetIndex()).term, m.GetEntries())
}
