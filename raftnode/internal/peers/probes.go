package peers

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/raftmsg"
	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
)

// sentAppend is the last MsgApp with entries that a follower has been sent, unless it has accepted an append since.
type sentAppend struct {
	term, after uint64
	at          steady.Time
}

// Append returns what to send instead of a MsgApp: the message itself, a copy without entries, or nil.
//
// raft repeats its probe of a follower's log after every heartbeat response, with up to 512 KiB of entries, and reads cause heartbeats. On
// a slow link the copies would pile up behind the first one. An empty probe does the same job. But a busy follower may have dropped the
// entries as backpressure, and an accepted probe would make raft send it many more. It gets the whole probe again, once per interval.
func (t *Table) Append(m *raftpb.Message, interval time.Duration) *raftpb.Message {
	if len(m.GetEntries()) == 0 {
		return m
	}
	r, now := t.get(m.GetTo()), t.clock()
	switch {
	case r.sent.term != m.GetTerm() || r.sent.after != m.GetIndex(), r.busy && now.Sub(r.sent.at) >= interval:
		r.sent = sentAppend{term: m.GetTerm(), after: m.GetIndex(), at: now}
		return m
	case r.busy:
		return nil
	}
	return raftmsg.WithoutEntries(m)
}
