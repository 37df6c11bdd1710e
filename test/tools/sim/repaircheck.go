package sim

import (
	"slices"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// repairChecker checks the entries that members serve for the repair of a peer's WAL.
type repairChecker struct {
	c       *checker
	fetches map[messageID]logFetch
}

type logFetch struct {
	anchor entryID
	stored []entryID // what the requester had acknowledged, see commitChecker.logs
}

func (r *repairChecker) fetched(n *node, m *peerpb.LogFetch) {
	r.fetches[idOf(m.GetId())] = logFetch{entryID{m.GetKnownIndex(), m.GetKnownTerm()}, slices.Clone(r.c.commits.logs[n.id])}
	if m.GetId().GetCounter() == 1 { // later requests continue after the fetched entries, which need not be committed
		r.c.commits.claimIndex(n, "a request for lost entries", m.GetIndex())
	}
}

func (r *repairChecker) served(n *node, m *peerpb.LogPiece) {
	terms, request := r.c.terms, r.fetches[idOf(m.GetId())]
	term := request.anchor.term
	if m.GetSource() == peerpb.LogPiece_LEADS {
		term = m.GetTerm()
		terms.leads(n, term)
		for _, e := range append(request.stored, terms.leaders[term].base) {
			if e.index > m.GetLast() && terms.entry(term, e.index) == e {
				r.c.w.violation("node %d says that its log of term %d ends at index %d, but it has %v", n.id, term, m.GetLast(), e)
			}
		}
	}
	for _, e := range m.GetEntries() {
		terms.inLog(n, term, entryID{e.GetIndex(), e.GetTerm()})
	}
	r.c.logsMatch(n, terms.entry(term, m.GetIndex()).term, m.GetEntries())
}
