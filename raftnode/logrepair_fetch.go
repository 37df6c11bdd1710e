package raftnode

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/raftmsg"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// request asks the current peer for the next entries.
func (p *logRepair) request() {
	p.requests++
	p.outstanding, p.lastRequest = p.requests, p.env.Clock.Now()
	p.send(p.peer, &peerpb.Message{Body: &peerpb.Message_LogFetch{LogFetch: &peerpb.LogFetch{
		Id: &peerpb.RequestID{Member: p.self.Member, Epoch: p.self.Epoch, Counter: p.outstanding}, Index: p.lastFetched(),
		KnownIndex: p.anchor.Index, KnownTerm: p.anchor.Term,
	}}})
}

// lastFetched returns the index up to which the repaired log is complete.
func (p *logRepair) lastFetched() uint64 { return p.committed.Index + uint64(len(p.fetched)) }

// tick retries after the retry interval, with the next peer if the last request got no response.
func (p *logRepair) tick(now time.Duration) {
	switch {
	case p.rewriting || !p.fetcher.idle() || now-p.lastRequest < snapshotRetry<<p.slowdown:
	case p.retryRewrite != nil:
		p.retryRewrite()
	default:
		if p.outstanding != 0 {
			p.responses[p.peer] = "no response"
			p.nextPeer()
		}
		p.request()
	}
}

// nextPeer moves on to the next donor, and logs a warning after each full round.
func (p *logRepair) nextPeer() {
	p.dropFetched()
	last := p.peer
	if p.peer = p.donors.after(last); p.peer <= last {
		p.logger.Warn("WAL repair is waiting: no peer could supply the missing entries", "state", p.describe())
	}
}

// retryWithNextPeer makes tick ask the next donor after the retry interval.
func (p *logRepair) retryWithNextPeer() {
	p.nextPeer()
	p.lastRequest = p.env.Clock.Now()
}

// peerCannotHelp records the reason and asks the next donor at once. A new round waits for tick, to avoid a busy loop.
func (p *logRepair) peerCannotHelp(reason string) {
	last := p.peer
	p.responses[last] = reason
	p.nextPeer()
	if p.peer > last {
		p.request()
	}
}

// maxRepairSlowdown bounds the retry interval to about a minute, which is what a piece takes at 64 kbit/s.
const maxRepairSlowdown = 6

// receive handles the response to the outstanding request. It drops any other response: an old one might report an outdated end of the log.
// But a late response shows that the link is slow rather than broken, so it doubles the retry interval.
func (p *logRepair) receive(from uint64, m *peerpb.LogPiece) {
	id := m.GetId()
	if id.GetEpoch() == p.self.Epoch && id.GetCounter() != p.outstanding && id.GetCounter() > max(p.slowedAt, p.answered[from]) {
		p.slowdown, p.slowedAt = min(p.slowdown+1, maxRepairSlowdown), p.requests
	}
	if p.rewriting || from != p.peer || id.GetEpoch() != p.self.Epoch || id.GetCounter() != p.outstanding ||
		m.GetIndex() != p.lastFetched() || entriesCRC(m.GetEntries()) != m.GetCrc() {
		return
	}
	p.answered[from], p.outstanding = p.outstanding, 0
	// committed may come from a peer's snapshot, and the sender's log may have branched off before it, even if that log has the anchor.
	if es := m.GetEntries(); len(es) > 0 && es[0].GetTerm() < p.committed.Term {
		p.peerCannotHelp("has only entries that a later leader has replaced")
		return
	}
	switch m.GetSource() {
	case peerpb.LogPiece_HOLDS:
		p.receiveAnchored(m)
	case peerpb.LogPiece_LEADS:
		p.receiveFromLeader(from, m)
	case peerpb.LogPiece_COMPACTED:
		p.responses[from] = "has compacted these entries, so a snapshot is needed"
		p.fetcher.request(from)
	default:
		p.peerCannotHelp(m.GetReason())
	}
}

// receiveAnchored takes entries from a log that has the anchor.
func (p *logRepair) receiveAnchored(m *peerpb.LogPiece) {
	if p.source.term != 0 { // the peer served the earlier entries as the leader, and has got the anchor since
		p.dropFetched()
		p.request()
		return
	}
	p.fetched = append(p.fetched, m.GetEntries()...)
	missing := int(p.anchor.Index - p.committed.Index)
	switch {
	case len(p.fetched) < missing && len(m.GetEntries()) > 0:
		p.request()
	case len(p.fetched) < missing || p.fetched[missing-1].GetTerm() != p.anchor.Term:
		p.peerCannotHelp(fmt.Sprintf("did not send entry %d of term %d, although it reported having it", p.anchor.Index, p.anchor.Term))
	default:
		entries := p.fetched[:missing:missing]
		if err := p.verifyGap(entries); err != nil {
			p.logger.Error("a member sent entries that do not match the local WAL",
				"member", p.nameOf(p.peer), "member-id", hex(p.peer), "error", err)
			p.peerCannotHelp(fmt.Sprintf("sent invalid entries: %v", err))
			return
		}
		p.finish(append(entries, p.tail...), 0)
	}
}

// verifyGap checks the entries of the gap against the surviving headers of the lost frames that lie wholly inside it. Entries from a leader
// cannot be checked in this way, because the leader may rightly have replaced uncommitted entries.
func (p *logRepair) verifyGap(entries []*raftpb.Entry) error {
	base := p.committed.Index
	for _, f := range p.salvaged.Lost {
		if f.First <= base || f.Last > p.anchor.Index {
			continue
		}
		if err := f.Check(entries[f.First-1-base : f.Last-base]); err != nil {
			return err
		}
	}
	return nil
}

// receiveFromLeader takes entries from a leader's log, up to where that log ended at its first response.
func (p *logRepair) receiveFromLeader(from uint64, m *peerpb.LogPiece) {
	source := leaderLog{peer: from, term: m.GetTerm(), last: p.source.last}
	switch {
	case m.GetTerm() < max(p.core.DurableTerm(), p.committed.Term):
		p.depose(from)
		p.peerCannotHelp(fmt.Sprintf("is the leader of the outdated term %d", m.GetTerm()))
		return
	case m.GetLast() < p.committed.Index:
		p.peerCannotHelp(fmt.Sprintf("is the leader, but its log ends at index %d", m.GetLast()))
		return
	case source != p.source && len(p.fetched) > 0: // the earlier entries come from another log
		p.dropFetched()
		p.request()
		return
	case len(p.fetched) == 0:
		source.last = m.GetLast()
	}
	p.source = source
	p.fetched = append(p.fetched, m.GetEntries()...)
	missing := source.last - p.committed.Index
	switch {
	case uint64(len(p.fetched)) >= missing:
		p.finish(p.fetched[:missing:missing], source.term)
	case len(m.GetEntries()) > 0:
		p.request()
	}
	// An empty response means that the leader is still writing the entries. tick asks again.
}

// depose tells a leader of an older term about this node's term, as raft would if it were running. The leader steps down, and its successor
// can help. The cluster may never learn of that term from any other member.
func (p *logRepair) depose(leader uint64) {
	p.transmit(raftmsg.NewerTerm(p.self.Member, leader, p.core.DurableTerm()))
}
