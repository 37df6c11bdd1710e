package sim

import (
	"math/rand/v2"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// lateApplies is a trial in which the leader of three exits, and its successor depends on a follower that applies every entry late.
// Under steady writes that follower never catches up. An abandoned lease must expire nevertheless.
type lateApplies struct {
	noFault
	lag time.Duration
}

const lateApplyTrials = "failovers beside a follower that applies late"

func (f *lateApplies) draw(rng *rand.Rand, _ *Options) {
	if rng.IntN(8) == 0 {
		f.lag = uniform(rng, electionTimeout/2, electionTimeout)
	}
}

func (*lateApplies) floors() []floor { return []floor{faultFloor(50, lateApplyTrials, 60)} }

func (f *lateApplies) trial(w *world) {
	if f.lag == 0 || len(w.nodes) != 3 || w.failure != "" {
		return
	}
	abandoned := appliedLease(w, "absent holder", slowLeaseTTL)
	w.within(fullLimit, func() bool { return w.leaderNode() != nil && w.settled() }, "no leader that all follow")
	if w.failure != "" {
		return
	}
	leader := w.leaderNode()
	late := w.another(leader)
	w.count.Faults[lateApplyTrials]++
	w.trace.event(w.queue.now, late.id, "trial: late apply", uint64(f.lag))
	late.applyLag = f.lag
	w.net.lose = func(l link, m *peerpb.Message) bool {
		return l.from == late.id && m.GetRaft().GetType() == raftpb.MsgPreVote
	}
	leader.frozen = true
	leader.crash(false)
	for start := w.queue.now; w.failure == "" && !abandoned.gone; w.wait(electionTimeout / 10) {
		if successor := w.newestLeader(); successor != nil {
			w.load.attempt(successor, opUnique)
		}
		if w.queue.now > start+2*electionTimeout {
			w.net.lose = nil // the late follower may have the longer log
		}
		if took := w.queue.now - start; took > w.onSlowClock(slowLeaseTTL)+leaseSlack {
			w.violation("lease %d of %v has not expired %v after a failover, while node %d applies %v late", abandoned.id, abandoned.ttl, took, late.id, f.lag)
		}
	}
	late.applyLag, w.net.lose, leader.frozen = 0, nil, false
	if w.failure == "" {
		leader.start()
	}
	w.hold.check.healed = w.queue.now
}
