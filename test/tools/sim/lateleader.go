package sim

import (
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	lateLeaders     = "leaders that were only late"
	lossesInSilence = "forwarded writes lost during a silence"
)

// lateLeaderTrial checks when a follower resends a write to a leader that it has given up, and that returns in the same term.
func (w *world) lateLeaderTrial() {
	if w.seed%8 != 3 { // lastingFaultTrial has left these seeds with a cluster that converges
		return
	}
	w.configure = longLog // a follower that installs a snapshot resends too
	t := &leaderTrial{grayFailure: w.beginGrayFailure(nil), load: noLoad}
	if t.grayFailure == nil {
		return
	}
	for _, lost := range shuffled(w.rng, []bool{false, true}) {
		t.putBeforeSilence(lost)
	}
	t.repair()
	t.end()
}

// putBeforeSilence puts through a follower, and delays the messages between it and the leader beyond the election timeout. If the put is
// lost, the transport reports that during the silence. The put must succeed, and the leader must receive it exactly once.
func (t *leaderTrial) putBeforeSilence(lost bool) {
	n, deposed := t.another(t.lead), t.deposed()
	forth, back := link{n.id, t.lead.id}, link{t.lead.id, n.id}
	silence, bothWays := t.onSlowClock(uniform(t.rng, 3*electionTimeout/2, 2*electionTimeout)), t.rng.IntN(2) == 0
	end := t.queue.now + silence
	t.trace.event(t.queue.now, n.id, "trial: late leader")

	t.net.lose = func(l link, m *peerpb.Message) bool { return lost && l == forth && m.GetForward() != nil }
	received := map[uint64]bool{} // by the counter of a command
	t.net.transit = func(l link, m *peerpb.Message) time.Duration {
		if l == forth {
			for _, counter := range m.GetForward().GetCounters() {
				if received[counter] {
					t.violation("node %d resends command %d, which its leader has received or will receive", n.id, counter)
				}
				received[counter] = true
			}
		}
		if l == back || l == forth && bothWays {
			return max(end-t.queue.now, 0)
		}
		return 0
	}

	op := t.put(n)
	t.eventually(silence, func() bool { return n.stat.Leader == 0 }, "a follower did not give up a silent leader")
	t.net.lose = nil
	kind := lateLeaders
	if lost {
		kind = lossesInSilence
		t.net.lost(forth)
	}
	t.eventually(end+electionTimeout-t.queue.now, func() bool { return op.acked }, "a silent leader has returned, and a put did not succeed")
	t.never(electionTimeout, deposed, "a leader was deposed, although only one follower had given it up")
	t.count.Faults[kind]++
}
