package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// This file has the first stage of stagedFailovers: the ways to leave a leader with unfinished work.

// strandEntries cuts a quorum off from the leader, and the remaining followers a little later. Clients keep writing, so the minority's
// logs end with different numbers of entries that will be overwritten.
func (f *stagedFailovers) strandEntries() {
	const writing = 600 * time.Millisecond
	quorum := f.leader.stat.Voters/2 + 1
	for _, n := range f.followers[quorum:] {
		f.w.net.isolate(n)
	}
	f.w.net.isolate(f.leader)
	for _, n := range f.followers[quorum:] {
		f.w.net.connect(f.leader, n)
		f.after(uniform(f.rng, writing/4, writing*3/4), func() { f.w.net.isolate(n) })
	}
	for range 5 + f.rng.IntN(35) {
		f.after(uniform(f.rng, 0, writing), func() { f.request(f.leader, opUnique) })
	}
	f.after(writing, func() {
		if f.leader.rebuildsAlone() {
			f.fail(f.loseState)
		} else {
			f.fail(f.isolate, f.isolate, f.pause, f.crash, f.loseState)
		}
	})
}

// strandReads keeps the leader from learning of commits while clients write through the followers. The leader then fails while it
// confirms a read.
func (f *stagedFailovers) strandReads() {
	for _, n := range f.followers {
		f.w.net.drop(link{n.id, f.leader.id}, "MsgAppResp", failoverLimit)
		f.w.net.drop(link{n.id, f.leader.id}, "MsgApp", failoverLimit)
		f.request(n, opUnique)
	}
	f.after(f.writeTime(), func() {
		for _, n := range slices.Concat(f.learners, f.followers) {
			f.request(n, opGet)
		}
		f.failAt(func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgHeartbeat && len(m.GetContext()) > 0 })
	})
}

// strandRenewal renews a lease without one follower, which is then the likely successor. If the seed changes members, the leader fails
// while it takes the vote from another follower.
func (f *stagedFailovers) strandRenewal() {
	w, missed := f.w, f.followers[0]
	h := &holder{l: w.hold, name: "holder during a failover"}
	h.grantFor(f.leader, maxLeaseTTL*time.Second)
	age := uniform(f.rng, time.Second, 3*time.Second)
	f.after(age, func() {
		w.net.drop(link{f.leader.id, missed.id}, "LeaseRound", failoverLimit)
		if h.lease != nil && f.leader.serving() {
			h.renew(f.leader, h.lease)
		}
	})
	f.after(age+f.writeTime(), func() {
		f.favour(missed)
		f.failAt(func(m *raftpb.Message) bool {
			return slices.ContainsFunc(m.GetEntries(), func(e *raftpb.Entry) bool { return e.GetType() == raftpb.EntryConfChange })
		})
		if w.operator != nil {
			kind := pick(f.rng, []apply.ChangeKind{apply.DemoteMember, apply.RemoveMember})
			w.operator.ask(f.leader, &apply.Change{Kind: kind, Member: f.followers[1].id}, nil)
		}
	})
}

// strandOnFullDisk writes large values until a follower's WAL has no space for one. The leader then restarts, so that this follower can
// win an election without its own vote.
func (f *stagedFailovers) strandOnFullDisk() {
	const writes = 4
	w := f.w
	f.full = f.followers[0]
	w.fill(f.full, writes*f.writeTime()+2*electionTimeout)
	f.full.fs.SetCapacity(1) // not even the ballast helps
	for i := range time.Duration(writes) {
		f.after(i*f.writeTime(), func() {
			if !f.deposed && f.leader.serving() {
				w.load.next++
				value := fmt.Sprintf("v%d%s", w.load.next, strings.Repeat("-", shortSegmentBytes*3/4))
				w.load.send(f.leader, &operation{kind: opPut, key: "k0", value: value}, func() {})
			}
		})
	}
	f.after(writes*f.writeTime(), func() { f.fail(f.restart) })
}

// favour gives one node a head start in the next election.
func (f *stagedFailovers) favour(candidate *node) {
	for _, n := range f.w.nodes {
		for _, l := range f.w.net.linksOf(n) {
			if n != candidate && l.from == n.id {
				f.w.net.drop(l, "MsgPreVote", 2*electionTimeout)
			}
		}
	}
}

// writeTime is enough for most writes through a follower.
func (f *stagedFailovers) writeTime() time.Duration {
	return 6 * (f.w.opt.DelayMean + f.w.opt.LaneTime)
}

func (f *stagedFailovers) request(n *node, kind opKind) {
	if n.serving() {
		f.w.load.attempt(n, kind)
	}
}
