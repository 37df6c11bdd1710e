package raftnode

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/snap"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// logRepair restores a WAL that has lost entries, from peers.
//
// Raft assumes that a node never forgets an entry that it has acknowledged. A node that voted with a shortened log could elect a leader that
// lacks a committed entry. So raft is not started until the repair has finished: the node neither votes, nor acknowledges, nor serves.
//
// What survives of the log looks like this, and any part may be missing:
//
//	base   prefix   committed      gap      anchor   tail
//	 |----------------|  . . . . . . . . . .  |----------|
//
// The repair has to produce a log that holds every entry which the node has acknowledged and which may be committed. There are four ways:
//
//   - The state covers the gap. Everything up to the applied index is in the state, so the log can restart there without any peer.
//   - The anchor is known: the index and term of an entry after the gap, with an intact tail up to the end of the log. By Raft's Log
//     Matching property, any log that has the anchor equals the lost log up to it. Any peer with that entry can fill the gap.
//   - The end of the log is unknown. Then only a leader can help whose term T is at least the highest term that this node knows. Its log has
//     everything that this node acknowledged in T, and everything that was committed before T. The node copies that log up to its current
//     end. It saves T before raft starts, so that it never again acknowledges or votes in an older term.
//   - The peer has compacted the entries. The node installs a snapshot, which stands for all entries up to its index, and continues from
//     there in one of the other ways.
//
// Invariants:
//
//   - The corrupt WAL stays untouched until one atomic step replaces it, so a crash only restarts the repair.
//   - The fetched entries all come from one log: from one peer, and from one term if that peer serves them as the leader.
type logRepair struct {
	*replica
	host    repairHost
	wal     *walWriter
	donors  donors
	fetcher *snapshotFetcher

	cause    *wal.CorruptError
	salvaged wal.Remains // everything that is intact; other members that repair their logs may need it

	base      wal.Snapshot    // the repaired log starts after this entry
	prefix    []*raftpb.Entry // the entries after base, up to committed
	committed snap.Meta       // the last entry before the gap, which is known to be committed; index 0 without such an entry
	anchor    wal.Snapshot    // index 0 if it is unknown
	tail      []*raftpb.Entry // the entries after anchor

	peer        uint64            // the donor whose turn it is
	requests    uint64            // how many requests were sent
	outstanding uint64            // the number of the request that awaits a response, or 0
	lastRequest time.Duration     // or the last failure, from which the retry interval counts
	slowdown    int               // how often the retry interval was doubled
	slowedAt    uint64            // the number of the last request before that
	answered    map[uint64]uint64 // by peer: the number of the last request whose response came in time
	fetched     []*raftpb.Entry   // the entries after committed that have arrived
	source      leaderLog         // where fetched comes from; zero if it comes from a peer that has the anchor
	responses   map[uint64]string // by peer: why it could not help

	rewriting    bool   // the wal lane is replacing the WAL
	retryRewrite func() // set while that step waits for disk space
}

// repairHost is what a logRepair needs from the node.
type repairHost interface {
	switchState(publish func(openedState))
	logRepaired(wal.Recovered, wal.HardState)
	fail(error)
}

// leaderLog identifies a leader's log. last is its last index at the time of its first response.
type leaderLog struct{ peer, term, last uint64 }

// plan locates the gap. state is nil if the node has no usable state.
func (p *logRepair) plan(salvaged wal.Remains, state *apply.Machine) {
	p.cause, p.salvaged, p.responses = salvaged.Damage, salvaged, map[uint64]string{}
	p.answered = map[uint64]uint64{}
	switch {
	case state != nil:
		index, term := state.Applied()
		p.startAfter(snap.Meta{Index: index, Term: term, ConfState: state.ConfState()})
	case salvaged.Commit > 0:
		p.base, p.prefix = salvaged.Base, salvaged.Entries[:salvaged.Commit-salvaged.Base.Index]
		p.committed = snap.Meta{Index: salvaged.Base.Index, Term: salvaged.Base.Term}
		if k := len(p.prefix); k > 0 {
			p.committed.Index, p.committed.Term = p.prefix[k-1].GetIndex(), p.prefix[k-1].GetTerm()
		}
	}
	if salvaged.Complete {
		p.anchor, p.tail = salvaged.Behind, salvaged.Tail
	}
}

// startAfter makes the repaired log start after the last entry of a state.
func (p *logRepair) startAfter(m snap.Meta) {
	p.committed, p.base, p.prefix = m, wal.Snapshot{Index: m.Index, Term: m.Term, ConfState: m.ConfState}, nil
	p.dropFetched()
}

func (p *logRepair) dropFetched() { p.fetched, p.source = nil, leaderLog{} }

// joinTail returns the entries after committed if there is no gap, because committed is the anchor or lies in the tail. If committed is at or
// past the anchor and the tail does not contain it, the tail is useless, and joinTail drops it.
func (p *logRepair) joinTail() ([]*raftpb.Entry, bool) {
	if p.anchor.Index == 0 || p.committed.Index < p.anchor.Index {
		return nil, false
	}
	at := p.committed.Index - p.anchor.Index
	if at == 0 && p.committed.Term == p.anchor.Term {
		return p.tail, true
	}
	if at > 0 && at <= uint64(len(p.tail)) && p.tail[at-1].GetTerm() == p.committed.Term {
		return p.tail[at:], true
	}
	p.anchor, p.tail = wal.Snapshot{}, nil
	return nil, false
}

// installSnapshot makes the staged snapshot the node's state, and continues the repair after its index. A crash in between leaves the
// corrupt WAL and a newer state.
func (p *logRepair) installSnapshot() {
	s := p.fetcher.staged
	if s.meta.Index <= p.committed.Index {
		p.fetcher.discardStaged(func() { p.peerCannotHelp(fmt.Sprintf("offered an outdated snapshot, at index %d", s.meta.Index)) })
		return
	}
	p.host.switchState(func(openedState) { p.continueAfter(s.meta) })
}

func (p *logRepair) continueAfter(m snap.Meta) {
	end, endKnown := p.anchor.Index+uint64(len(p.tail)), p.anchor.Index != 0
	p.startAfter(m)
	p.core.Load(wal.Snapshot{Index: m.Index, Term: m.Term, ConfState: m.ConfState}, nil)
	if rest, ok := p.joinTail(); ok {
		p.finish(rest, 0)
		return
	}
	if endKnown && m.Index >= end {
		p.finish(nil, 0) // every entry of the old log is in the state, or was never committed
		return
	}
	p.request()
}

// finish replaces the WAL with the prefix and the given entries, and hands it to the node. term is the term of the leader that the entries
// come from, or 0 if they are known to be this node's own.
func (p *logRepair) finish(entries []*raftpb.Entry, term uint64) {
	p.rewriting, p.retryRewrite = true, nil
	p.wal.replace(p.result(entries, term), func(rec wal.Recovered, hard wal.HardState, err error) {
		p.rewriting = false
		switch {
		case errors.Is(err, env.ErrNoSpace):
			p.logger.Warn("WAL repair is waiting for disk space", "error", err)
			p.retryRewrite, p.lastRequest = func() { p.finish(entries, term) }, p.env.Clock.Now()
		case err != nil:
			p.host.fail(err)
		default:
			p.stats.Repairs++
			p.logger.Warn("WAL repaired", "from", p.committed.Index, "to", rec.Base.Index+uint64(len(rec.Entries)),
				"by", p.nameOf(p.peer), "by-id", hex(p.peer))
			rec.CommitHint = max(rec.CommitHint, p.committed.Index)
			p.host.logRepaired(rec, hard)
		}
	})
}

// result returns the repaired log. For the arguments see finish.
func (p *logRepair) result(entries []*raftpb.Entry, term uint64) repairedLog {
	return repairedLog{
		base: p.base, entries: append(slices.Clip(p.prefix), entries...), commit: p.committed.Index, term: max(term, p.committed.Term),
	}
}

// describeLoss says which entries are missing.
func (p *logRepair) describeLoss() string {
	what := "the WAL lost entries with unknown indexes"
	if p.cause != nil {
		what = p.cause.Error()
	}
	if p.anchor.Index == 0 {
		what += "; the last index of the WAL is unknown"
	}
	return what
}

// describe says which entries are missing, and what each peer has responded.
func (p *logRepair) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s; all entries up to index %d are available", p.describeLoss(), p.lastFetched())
	for _, id := range slices.Sorted(maps.Keys(p.responses)) {
		fmt.Fprintf(&b, "; member %x: %s", id, p.responses[id])
	}
	return b.String()
}
