package sim

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// The scenarios in this file have one follower that receives heartbeats, but serves its clients poorly.

// lostForwards loses all Forward messages of a preferred follower, or only those that exceed a packet. One write exposes the fault.
func (t *leaderTrial) lostForwards() {
	const packet = 1400
	n, largest, deposed := t.another(t.lead), t.rng.IntN(2)*packet, t.deposed()
	t.prefer(n)
	t.pass(electionTimeout / 2)
	var blockedUntil time.Duration // as with TCP, smaller messages cannot overtake a lost one until there is a new connection
	t.net.lose = func(l link, m *peerpb.Message) bool {
		if l.from != n.id || m.GetForward() == nil {
			return false
		}
		if proto.Size(m) > largest {
			blockedUntil = t.queue.now + electionTimeout
		}
		return t.queue.now < blockedUntil
	}
	op := &operation{kind: opUnique, key: fmt.Sprintf("u-large-%d", n.id), value: strings.Repeat("v", 2*packet)}
	t.puts = append(t.puts, op)
	t.world.load.send(n, op, func() {})
	stuck := func() bool { return n.stat.Obstacle.Stuck() }
	t.never(electionTimeout, t.anyImpaired, "a member is impaired before its write is late")
	t.eventually(2*electionTimeout, func() bool { return n.stat.Impaired }, "a follower cannot forward, and was not impaired")
	t.never(2*electionTimeout, stuck, "a follower reports an obstacle before the request timeout")
	t.eventually(requestLimit-impairedLimit, stuck, "a follower cannot forward, and reported no obstacle")
	t.never(placementLimit, func() bool { return deposed() || !n.stat.Impaired || !stuck() },
		"a follower still cannot forward, and took over or reports that it serves")
	t.expectImpaired(n)
	t.net.lose = nil
	t.eventually(impairedLimit, func() bool { return !n.stat.Impaired && !stuck() }, "a follower can forward again, and did not recover")
}

func (t *leaderTrial) lateFollower() {
	n, deposed := t.another(t.lead), t.deposed()
	impaired := func() bool { return n.stat.Impaired }
	// Only the leader has clients, so the follower cannot learn of its delay from a request.
	write := func(condition func() bool) func() bool {
		return func() bool {
			if len(t.puts) == 0 || t.queue.now-t.puts[len(t.puts)-1].begin >= 2*busyLoad {
				t.put(t.lead)
			}
			return condition()
		}
	}
	if t.rng.IntN(2) == 0 {
		n.stall("apply", time.Hour)
		t.never(2*electionTimeout, write(impaired), "a follower is impaired by a short apply")
		t.eventually(5*electionTimeout, write(impaired), "a follower does not apply, and was not impaired")
	} else {
		start := t.queue.now
		t.net.transit = func(l link, m *peerpb.Message) time.Duration { // entries arrive at half of their rate
			if l.to == n.id && replicates(m) {
				return min(t.queue.now-start, 5*electionTimeout)
			}
			return 0
		}
		t.never(3*electionTimeout, write(impaired), "a follower is impaired by a small lag")
		t.eventually(8*electionTimeout, write(impaired), "a follower stays far behind, and was not impaired")
		t.reaches(start+9*electionTimeout-t.queue.now, write(deposed)) // until the lag is well above the threshold
	}
	t.never(impairedLimit, write(func() bool { return deposed() || !impaired() }), "a late follower caused an election, or accepts clients")
	t.expectImpaired(n)
}

// returningFollower counts the entries that cross a slow link. Each linearizable read causes a heartbeat, and raft repeats its probe after
// each heartbeat response.
func (t *leaderTrial) returningFollower() {
	const backlog, perEntry, latency = 30, 20 * time.Millisecond, 40 * time.Millisecond
	n := t.another(t.lead)
	n.kill()
	for range backlog {
		t.expectWrite(electionTimeout)
	}
	t.pass(uniform(t.rng, 0, 2*electionTimeout))
	stored, sent, freeAt := n.stat.Last, 0, time.Duration(0)
	var newestSent uint64 // can be beyond the leader's stat.Last, because a leader sends an entry before it has stored it
	t.net.transit = func(l link, m *peerpb.Message) time.Duration {
		if l != (link{t.lead.id, n.id}) {
			return 0
		}
		entries := len(m.GetRaft().GetEntries())
		sent += entries
		if entries > 0 {
			newestSent = max(newestSent, m.GetRaft().GetIndex()+uint64(entries))
		}
		freeAt = max(freeAt, t.queue.now) + time.Duration(entries)*perEntry
		return freeAt - t.queue.now + latency
	}
	n.frozen = false
	n.start()
	t.eventually(fullLimit, func() bool {
		mustRead(t.lead, func() {})
		return n.stat.Ready && t.settled()
	}, "a follower did not catch up over a slow link")
	if missing := int(max(t.lead.stat.Last, newestSent) - stored); sent > 2*missing {
		t.violation("node %d lacked %d entries, and was sent %d", n.id, missing, sent)
	}
}
