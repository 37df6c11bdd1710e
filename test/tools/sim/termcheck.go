package sim

import "go.etcd.io/raft/v3/raftpb"

// termChecker reconstructs the log of every leader, and checks what elections and replication assume of the disks:
//
//   - The term, the vote and the log of a vote request are durable.
//   - One process leads a term: the one that requested the votes. Its term and vote are durable.
//   - A leader's durable log is the log with which it was elected, followed by entries of its own term.
//   - The entries that a leader sends, also for a WAL repair, belong to that log.
//   - Votes and acknowledged entries are durable.
type termChecker struct {
	c          *checker
	candidates map[memberTerm]leadership
	leaders    map[uint64]leadership // by term
	sentIn     map[entryID]uint64    // the last term whose leader has sent the entry
}

type memberTerm struct{ member, term uint64 }

// leadership is a process that campaigns or leads in a term, and the end of its log before that term.
type leadership struct {
	member uint64
	life   int
	base   entryID
}

func newTermChecker(c *checker) *termChecker {
	return &termChecker{c: c, candidates: map[memberTerm]leadership{}, leaders: map[uint64]leadership{}, sentIn: map[entryID]uint64{}}
}

// entry returns the entry at an index in the log of a term's leader. A term without a leader is the one in which the cluster was
// bootstrapped.
func (t *termChecker) entry(term, index uint64) entryID {
	for {
		l, ok := t.leaders[term]
		if !ok || index > l.base.index {
			return entryID{index, term}
		}
		term = l.base.term
	}
}

// contains reports whether the log that ends with last has an entry, or has compacted it.
func (t *termChecker) contains(last, e entryID) bool {
	return e.index <= last.index && t.entry(last.term, e.index) == e
}

// replaced reports whether the log that ends with last conflicts with e because of a leader of at least that term. The WAL merges queued
// appends, so e may then never have reached the disk. That is equivalent to writing and overwriting it.
func (t *termChecker) replaced(last, e entryID, term uint64) bool {
	return max(last.term, t.sentIn[last]) >= term && !t.contains(e, last)
}

// durableTerm checks that a node has synced a term and, unless vote is 0, its vote in that term.
func (t *termChecker) durableTerm(n *node, what string, term, vote uint64) {
	if disk := t.c.synced(n); disk.term < term || disk.term == term && vote != 0 && disk.vote != vote {
		t.c.w.violation("node %d %s in term %d, but its disk has term %d and a vote for %d", n.id, what, term, disk.term, disk.vote)
	}
}

func (t *termChecker) requestsVote(n *node, m *raftpb.Message) {
	term, base := m.GetTerm(), entryID{m.GetIndex(), m.GetLogTerm()}
	t.candidates[memberTerm{n.id, term}] = leadership{n.id, n.life, base}
	t.durableTerm(n, "requests a vote", term, n.id)
	if last := t.c.synced(n).last; !t.contains(last, base) && !t.replaced(last, base, term) && !n.walCorrupted() {
		t.c.w.violation("node %d requests a vote for a log that ends with %v, but its WAL ends with %v", n.id, base, last)
	}
}

// led takes any evidence that a process is or was the leader of a term.
func (t *termChecker) led(n *node, term uint64) {
	t.durableTerm(n, "leads", term, n.id)
	l, known := t.leaders[term]
	if !known {
		if l, known = t.candidates[memberTerm{n.id, term}]; !known { // a single voter requests no votes
			l = leadership{n.id, n.life, t.c.synced(n).last}
		}
		if l.base.term >= term {
			t.c.w.violation("node %d is elected in term %d, but already has %v", n.id, term, l.base)
			return
		}
		t.leaders[term] = l
		t.c.commits.elected(n, term, l.base)
	}
	if l.member != n.id || l.life != n.life {
		t.c.w.violation("node %d leads term %d in life %d, but node %d was elected in life %d", n.id, term, n.life, l.member, l.life)
	}
}

// leads is like led, for a process that has not been deposed.
func (t *termChecker) leads(n *node, term uint64) {
	t.led(n, term)
	if last, base := t.c.synced(n).last, t.leaders[term].base; last != base && last.term != term && !n.walCorrupted() {
		t.c.w.violation("node %d leads term %d after %v, but its WAL ends with %v", n.id, term, base, last)
	}
}

func (t *termChecker) appends(n *node, m *raftpb.Message) {
	t.inLog(n, m.GetTerm(), entryID{m.GetIndex(), m.GetLogTerm()})
	for _, e := range m.GetEntries() {
		id := entryID{e.GetIndex(), e.GetTerm()}
		t.inLog(n, m.GetTerm(), id)
		t.sentIn[id] = max(t.sentIn[id], m.GetTerm())
	}
}

func (t *termChecker) inLog(n *node, term uint64, e entryID) {
	if want := t.entry(term, e.index); e != want {
		t.c.w.violation("node %d sends %v as part of the log of term %d, which has %v", n.id, e, term, want)
	}
}

// acknowledges checks a successful MsgAppResp, of a follower or of a leader.
func (t *termChecker) acknowledges(n *node, m *raftpb.Message) {
	term, index := m.GetTerm(), m.GetIndex()
	t.durableTerm(n, "acknowledges", term, 0)
	if index == 0 {
		return
	}
	e, last := t.entry(term, index), t.c.synced(n).last
	switch {
	case index <= last.index && t.contains(t.c.commits.last, t.entry(last.term, index)):
		// raft acknowledges its commit index without comparing logs, even to a deposed leader.
	case t.contains(last, e), t.replaced(last, e, term+1), n.walCorrupted():
		t.c.commits.stored(n.id, e)
	default:
		t.c.w.violation("node %d acknowledges %v in term %d, but its WAL ends with %v", n.id, e, term, last)
	}
}
