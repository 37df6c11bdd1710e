package raftnode

import (
	"fmt"
	"hash/crc32"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/consensus"
	"github.com/quorumkv/quorumkv/storage/wal"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// serveLog responds to a peer's logRepair.
func (n *Node) serveLog(from uint64, q *peerpb.LogFetch) {
	n.membership.peerIsRepairing()
	resp := &peerpb.LogPiece{Id: q.GetId(), Index: q.GetIndex()}
	if n.repair != nil {
		fillFromSalvaged(resp, q, n.repair.salvaged)
	} else {
		fillFromLog(resp, q, &n.core)
	}
	resp.Crc = entriesCRC(resp.GetEntries())
	n.send(from, &peerpb.Message{Body: &peerpb.Message_LogPiece{LogPiece: resp}})
}

// fillFromLog serves a request from an intact log, which must have the peer's anchor or belong to a leader. A leader's end includes the
// entries that are not durable here yet, because followers may already have acknowledged them.
func fillFromLog(resp *peerpb.LogPiece, q *peerpb.LogFetch, core *consensus.Core) {
	last := consensus.EntryID{Index: q.GetKnownIndex(), Term: q.GetKnownTerm()}
	switch {
	case q.GetIndex() < core.Base().Index:
		resp.Source = peerpb.LogPiece_COMPACTED
		return
	case q.GetKnownIndex() > q.GetIndex() && core.Has(last):
		resp.Source, resp.Last = peerpb.LogPiece_HOLDS, q.GetKnownIndex()
	case core.LeaderTerm() != 0:
		resp.Source, resp.Term, resp.Last = peerpb.LogPiece_LEADS, core.LeaderTerm(), core.LastIndex()
		last = core.LastDurable()
	default:
		resp.Reason = "is not the leader"
		if q.GetKnownIndex() > 0 {
			resp.Reason = fmt.Sprintf("has no entry %d of term %d, and is not the leader", q.GetKnownIndex(), q.GetKnownTerm())
		}
		return
	}
	resp.Entries, _ = core.Entries(q.GetIndex(), last, maxSizePerMsg) // both bounds are within the log
}

// fillFromSalvaged serves a request from a log that is under repair itself, so that members which lost different entries can help each
// other. The requested entries and the peer's anchor must lie in one intact range. Such a range was once the end of this log, so Log Matching
// holds for it.
func fillFromSalvaged(resp *peerpb.LogPiece, q *peerpb.LogFetch, salvaged wal.Remains) {
	after, anchor := q.GetIndex(), q.GetKnownIndex()
	for _, intact := range []struct {
		base    uint64
		entries []*raftpb.Entry
	}{{salvaged.Base.Index, salvaged.Entries}, {salvaged.Behind.Index, salvaged.Tail}} {
		if after < intact.base || anchor <= after || anchor > intact.base+uint64(len(intact.entries)) {
			continue
		}
		entries := intact.entries[after-intact.base : anchor-intact.base]
		if entries[len(entries)-1].GetTerm() == q.GetKnownTerm() {
			resp.Source, resp.Last, resp.Entries = peerpb.LogPiece_HOLDS, anchor, consensus.LimitSize(entries, maxSizePerMsg)
			return
		}
	}
	resp.Reason = "has also lost entries"
}

func entriesCRC(entries []*raftpb.Entry) uint32 {
	crc := uint32(0)
	for _, e := range entries {
		crc = crc32.Update(crc, castagnoli, e.GetData())
	}
	return crc
}
