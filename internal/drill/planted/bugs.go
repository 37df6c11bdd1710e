package planted

import (
	"github.com/quorumkv/quorumkv/internal/dev/mutant"
	"github.com/quorumkv/quorumkv/internal/drill/check"
)

// bugs are in the order in which they are tried.
var bugs = []Bug{
	{
		Name: "acknowledge-before-commit",
		What: "A leader that waits for its followers longer than usual acknowledges puts that are in its own log only: when it " +
			"is cut off, they are lost.",
		Drill:    []string{"split-brain", "--rounds", "1", "--duration", "8s", "--clients", "36"},
		Promises: []string{check.NoLostWrite, check.Linearizable},
		Edits: []mutant.Edit{
			{
				File: "raftnode/node.go",
				Old:  "	n.pending.expire(now, n.timeoutError)\n",
				New:  "	n.pending.expire(now, n.timeoutError)\n	n.acknowledgeEarly(now)\n",
			},
			{
				File: "raftnode/pending.go",
				Old:  "	bytes     int         // of the requests that wait, before compression\n",
				New:  "	bytes     int         // of the requests that wait, before compression\n	early     int64\n",
			},
			{
				File: "raftnode/space.go",
				Old:  "// refusesGrowth tells",
				New: `func (n *Node) acknowledgeEarly(now time.Duration) {
	t := &n.pending
	for _, p := range t.order {
		var r pb.InternalRaftRequest
		if !n.leads() || p == nil || !p.sent || p.finished || now-p.started < 2*n.cfg.Tick ||
			proto.Unmarshal(p.Request, &r) != nil || r.Put == nil {
			continue
		}
		t.early = max(t.early, n.view.KV.Revision()) + 1
		t.finish(p.id.Counter, apply.Response{
			Put: &pb.PutResponse{Header: &pb.ResponseHeader{Revision: t.early}}, Revision: t.early,
		}, nil)
	}
}

// refusesGrowth tells`,
			},
		},
	},
	{
		Name: "minority-reads",
		What: "A member that knows of no leader refuses writes at once, which is allowed, and answers linearizable reads from " +
			"what it has, which is not.",
		Drill:    []string{"split-brain", "--rounds", "1", "--duration", "9s"},
		Promises: []string{check.NoStaleRead, check.Linearizable},
		Edits: []mutant.Edit{
			{
				File: "raftnode/propose.go",
				Old:  "	case n.stopped:\n",
				New:  "	case n.leader == 0:\n		p.Done(apply.Response{}, ErrNoLeader)\n		return\n	case n.stopped:\n",
			},
			{
				File: "raftnode/readindex.go",
				Old:  "	if q.awaited ||",
				New: `	if q.leader == 0 && q.applied >= q.caughtUp {
		reads := q.waiting
		q.waiting = nil
		q.serve(reads)
	}
	if q.awaited ||`,
			},
		},
	},
	{
		Name:     "dropped-watch-event",
		What:     "A member that catches up with many changes at once sends its watchers only the newest.",
		Drill:    []string{"split-brain", "--rounds", "1", "--duration", "8s"},
		Promises: []string{check.Watches},
		Edits: []mutant.Edit{{
			File: "storage/watch/match.go",
			Old:  "mvcc.Revision{Main: h.matched.Revision() + 1}",
			New:  "mvcc.Revision{Main: max(h.matched.Revision()+1, h.newest.Revision()-49)}",
		}},
	},
	{
		Name: "apply-twice",
		What: "A request that is not answered soon is sent to the leader again, and the window that tells duplicates lets it " +
			"pass.",
		Drill:    []string{"slow-network", "--rounds", "1", "--duration", "6s"},
		Promises: []string{check.NoInventedWrite},
		Edits: []mutant.Edit{
			{
				File: "raftnode/node.go",
				Old:  "	n.pending.expire(now, n.timeoutError)\n",
				New: `	n.pending.expire(now, n.timeoutError)
	for _, p := range n.pending.order {
		if p.sent && !p.finished && now-p.started >= n.cfg.Tick {
			n.enqueue(queued{Command: apply.Command{ID: p.id, Request: p.Request}, own: p})
		}
	}
`,
			},
			{
				File: "storage/apply/machine.go",
				Old: `	if !w.admit(c.ID.Epoch, c.ID.Counter) {
		return Response{}, ErrDuplicate
	}
`,
				New: `	w.admit(c.ID.Epoch, c.ID.Counter)
`,
			},
		},
	},
	{
		Name: "sleeper-revokes",
		What: "A leader that was stopped for a while counts the time for its leases, and the next leader carries out what it " +
			"decides then: leases end that were kept alive on other members.",
		Drill:    []string{"pause", "--rounds", "1", "--duration", "12s"},
		Promises: []string{check.Leases},
		Edits: []mutant.Edit{
			{
				File: "raftnode/internal/steady/steady.go",
				Old:  "return c.now + min(clock-c.set, c.limit)",
				New:  "return c.now + clock - c.set",
			},
			{
				File: "raftnode/lessor.go",
				Old:  "	return h.n.raw.Propose(apply.EncodeBatch(commands))\n",
				New: `	for _, c := range commands {
		h.n.Propose(&Proposal{Request: c.Request, Done: func(apply.Response, error) {}})
	}
	return nil
`,
			},
			{
				File: "raftnode/leases/expiry.go",
				Old: `		e.expiring = true
		d.proposed[batch[i].ID.Counter] = e
`,
				New: `		_ = i
		e.deadline += time.Second
		l.enqueue(e)
`,
			},
		},
	},
	{
		Name:     "serializable-goes-back",
		What:     "A member that loses its leader answers serializable reads from what it had when it began to follow that leader.",
		Drill:    []string{"split-brain", "--rounds", "1", "--duration", "8s"},
		Promises: []string{check.Serializable},
		Edits: []mutant.Edit{
			{
				File: "raftnode/leader.go",
				Old:  "	n.leases.LeaderChanged()\n",
				New: `	if n.leader != 0 {
		n.begun = n.view
	}
	n.leases.LeaderChanged()
`,
			},
			{
				File: "raftnode/node.go",
				Old:  "	published Status\n",
				New:  "	begun     *apply.View\n	published Status\n",
			},
			{
				File: "raftnode/status.go",
				Old:  "		n.cfg.Publish(s, v)\n",
				New: `		if n.leader == 0 && n.begun != nil {
			n.cfg.Publish(s, n.begun)
		} else {
			n.cfg.Publish(s, v)
		}
`,
			},
		},
	},
	{
		Name:  "deleted-key-returns",
		What:  "A member that catches up with many entries at once does not take deleted keys out of its index.",
		Drill: []string{"split-brain", "--rounds", "1", "--duration", "8s"},
		// What it answers to its own clients' writes is as wrong as what it reads, and the drill ends with the first wrong answer.
		Promises: []string{check.Serializable, check.Linearizable},
		Edits: []mutant.Edit{
			{
				File: "storage/mvcc/store.go",
				Old:  "	view  *View\n}",
				New:  "	view  *View\n	Hurried bool\n}",
			},
			{
				File: "storage/mvcc/txn.go",
				Old:  "	x, before := &t.s.index, t.deletions\n",
				New: "	x, before := &t.s.index, t.deletions\n	if t.s.Hurried {\n		live, dead := x.live.copy(), x.dead.copy()\n" +
					"		defer func() { live.generation, dead.generation = x.live.generation, x.dead.generation; x.live, x.dead = live, dead }()\n	}\n",
			},
			{
				File: "storage/apply/machine.go",
				Old:  "	var results []Result\n	for _, e := range entries {\n",
				New:  "	var results []Result\n	m.kv.Hurried = len(entries) > 30\n	for _, e := range entries {\n",
			},
		},
	},
	{
		Name: "hash-forgets-leases",
		What: "HashKV leaves leases out of the changes that are in memory, and not out of those that are read from the file: a " +
			"member that was started again has another hash.",
		Drill:    []string{"failover", "--rounds", "1", "--duration", "6s"},
		Promises: []string{check.ReplicasAgree}, Nameless: true,
		Edits: []mutant.Edit{{
			File: "storage/mvcc/hash.go",
			Old:  "h.buf = AppendKeyValue(h.buf, e.KV)",
			New: `h.buf = AppendKeyValue(h.buf, &mvccpb.KeyValue{
			Key: e.KV.Key, Value: e.KV.Value, CreateRevision: e.KV.CreateRevision, ModRevision: e.KV.ModRevision,
			Version: e.KV.Version,
		})`,
		}},
	},
	{
		Name:     "refused-yet-done",
		What:     "A leader that has to step down refuses what it has proposed, for certain, and the next leader commits it.",
		Drill:    []string{"split-brain", "--rounds", "2", "--duration", "14s", "--clients", "24"},
		Promises: []string{check.NoInventedWrite},
		Edits: []mutant.Edit{{
			File: "raftnode/leader.go",
			Old:  "	\"go.etcd.io/raft/v3\"\n",
			New:  "	\"go.etcd.io/raft/v3\"\n\n	\"github.com/quorumkv/quorumkv/storage/apply\"\n",
		}, {
			File: "raftnode/leader.go",
			Old:  "	if wasLeader && n.role != raft.StateLeader {\n",
			New: `	if wasLeader && n.role != raft.StateLeader {
		for _, p := range n.pending.order {
			if p != nil && p.sent {
				n.pending.finish(p.id.Counter, apply.Response{}, ErrNoSpace)
			}
		}
`,
		}},
	},
	{
		Name: "copied-leases-lack-keys",
		What: "A member whose state came from another one does not know which keys its leases have. When such a lease ends, the member " +
			"keeps the keys.",
		Drill:    []string{"replace-member", "--rounds", "1", "--duration", "20s"},
		Promises: []string{check.Linearizable, check.NoStaleRead, check.ReplicasAgree},
		Edits: []mutant.Edit{
			{
				File: "raftnode/snapshot_stage.go",
				Old:  "	return &staged{meta: m, gen: gen, machine: machine}, nil\n",
				New:  "	machine.ForgetKeys()\n	return &staged{meta: m, gen: gen, machine: machine}, nil\n",
			},
			{
				File: "storage/apply/machine.go",
				Old:  "// Applied returns the last entry applied.\n",
				New: `func (m *Machine) ForgetKeys() {
	for _, l := range m.leases.All() {
		keys, _ := m.leases.Keys(l.ID)
		for _, key := range keys {
			m.leases.Detach(l.ID, key)
		}
	}
}

// Applied returns the last entry applied.
`,
			},
		},
	},
	{
		Name: "changes-skipped-beside-large-delete",
		What: "While a member matches the events of a large delete with its watchers, in several steps, it skips the changes that " +
			"other clients make.",
		Drill:    []string{"noisy-neighbor", "--keys", "40000", "--duration", "10s"},
		Promises: []string{check.Watches},
		Edits: []mutant.Edit{{
			File: "storage/watch/hub.go",
			Old:  "h.matched, h.match.target = h.match.target, numberedView{}",
			New:  "h.matched, h.match.target = h.newest, numberedView{}",
		}},
	},
}
