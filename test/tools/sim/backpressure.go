package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/pacing"
	"github.com/quorumkv/quorumkv/raftnode"
)

// backpressure checks that backlogs stay bounded under sustained writes: compacted rows that wait for removal, and entries that wait for
// a slow follower to apply them.
type backpressure struct {
	noFault
	sustained bool // the trial writes faster than a node under pressure removes compacted rows
}

// Counts of its trials.
const (
	sustainedTrials     = "sustained writes with compactions"
	slowFollowersTrials = "followers that stop applying"
	keptValuesTrials    = "followers that cannot flush puts with ignore_value"
)

// scarceMemory is so little that the few writes of a run fill a node's buffers whenever a lane stalls.
const scarceMemory = 64 << 10

func (*backpressure) floors() []floor {
	return []floor{
		{24, sustainedTrials, 100, func(c *Counts) int { return c.Faults[sustainedTrials] }},
		{24, slowFollowersTrials, 100, func(c *Counts) int { return c.Faults[slowFollowersTrials] }},
		{24, keptValuesTrials, 100, func(c *Counts) int { return c.Faults[keptValuesTrials] }},
	}
}

func (f *backpressure) draw(rng *rand.Rand, o *Options) {
	switch kind := rng.IntN(8); {
	case o.MaxPending > 0: // the trials' writes must not be refused
	case kind == 0:
		f.sustained = true
	case kind == 1:
		o.Memory = scarceMemory
	}
}

// limitMemory applies a memory limit to flow control only. The log and the queues keep the sizes that other trials rely on.
func limitMemory(cfg *raftnode.Config, memory int64) {
	if memory > 0 {
		const ample = 16 << 20
		cfg.Memory, cfg.LogBytes, cfg.MaxPendingBytes = memory, ample, ample
	}
}

// underPressure is the pacer of every other node. Its long pauses let faults hit compactions and defragmentations halfway.
type underPressure struct{}

func (underPressure) Observe(pacing.Kind, time.Duration) {}

func (underPressure) Pause(pacing.Tolerance, time.Duration) time.Duration {
	return 20 * time.Millisecond
}

func (f *backpressure) trial(w *world) {
	if !f.sustained && w.opt.Memory == 0 {
		return
	}
	w.awaitSpace()
	w.within(fullLimit, func() bool { return w.leaderNode() != nil && w.settled() }, "no leader that all follow")
	switch {
	case w.failure != "":
	case f.sustained:
		f.sustainedTrial(w)
	case w.leaderNode().stat.Voters >= 3:
		f.slowFollowerTrial(w)
		f.keptValuesTrial(w)
	}
}

// sustainedTrial overwrites the same keys round after round, with a compaction after each. A round has to remove what the compaction
// before it left, so no node ever has the rows of more than two rounds waiting.
func (f *backpressure) sustainedTrial(w *world) {
	const rounds, txns, puts = 8, compactBehind / 2, 32
	w.count.Faults[sustainedTrials]++
	w.trace.event(w.queue.now, 0, "trial: sustained writes")
	for _, follower := range w.watch.all {
		follower.pace = min(follower.pace, time.Millisecond) // or a slow reader would not get through these events before the run ends
	}
	leader := w.leaderNode()
	compact := func() {
		f.await(w, w.load.attempt(leader, opCompact))
		w.within(fullLimit, w.settled, "a compaction, and the nodes did not all apply it")
	}
	drain := func() {
		w.within(fullLimit, func() bool { return w.everyNode(func(n *node) bool { return n.stat.CompactionRows == 0 }) },
			"writes have ended, and compacted rows were not removed")
	}
	compact()
	drain()
	for round := 0; round < rounds && w.failure == ""; round++ {
		var writes []*operation
		for range txns {
			w.load.next++
			op := &operation{kind: opMany, puts: puts, key: "sustained/0", value: fmt.Sprintf("v%d", w.load.next)}
			w.load.send(leader, op, func() {})
			writes = append(writes, op)
		}
		f.await(w, writes...)
		compact()
		for _, n := range w.nodes {
			if limit := 2 * txns * puts; n.stat.CompactionRows > limit {
				w.violation("node %d has %d compacted rows to remove, and two rounds of writes have %d", n.id, n.stat.CompactionRows, limit)
			}
		}
	}
	drain()
}

// slowFollowerTrial stalls the apply lane of a follower. The follower must stop accepting entries, the others must go on, and the follower
// must catch up afterwards.
func (f *backpressure) slowFollowerTrial(w *world) {
	const writes, valueBytes = 12, scarceMemory / 32 // two of them exceed the limit
	leader := w.leaderNode()
	slow := w.another(leader)
	w.count.Faults[slowFollowersTrials]++
	w.trace.event(w.queue.now, slow.id, "trial: apply hangs")
	slow.stall("apply", w.opt.Heal)
	for i := 0; i < writes && w.failure == ""; i++ {
		w.load.next++
		op := &operation{kind: opUnique, key: fmt.Sprintf("u%d", w.load.next), value: fmt.Sprintf("v%d", w.load.next) + strings.Repeat(".", valueBytes)}
		w.load.send(leader, op, func() {})
		f.await(w, op)
	}
	// Without a limit, all but the last two writes would be in its log by now.
	if w.failure == "" && slow.stat.Last+2 >= leader.stat.Applied {
		w.violation("node %d applies nothing after index %d, and still accepted entries up to %d", slow.id, slow.stat.Applied, slow.stat.Last)
	}
	delete(slow.stalled, "apply")
	slow.proceed("apply")
	w.within(fullLimit, w.settled, "a follower applies again, and did not catch up")
}

// keptValuesTrial gives a follower small entries that each store a large value again, while its flushes hang. The follower must stop
// applying them, and must catch up afterwards.
func (f *backpressure) keptValuesTrial(w *world) {
	const writes, valueBytes, mostApplied = 6, scarceMemory / 32, 2 // two values exceed what may be unflushed
	w.within(fullLimit, func() bool { return w.leaderNode() != nil }, "no leader that all follow")
	if w.failure != "" {
		return
	}
	leader := w.leaderNode()
	slow := w.another(leader)
	w.trace.event(w.queue.now, slow.id, "trial: kept values")
	w.load.next++
	key, value := fmt.Sprintf("kept%d", w.load.next), fmt.Sprintf("v%d", w.load.next)+strings.Repeat(".", valueBytes)
	write := func(kind opKind) {
		op := &operation{kind: kind, key: key, value: value}
		w.load.send(leader, op, func() {})
		f.await(w, op)
		// A follower that lags could get a snapshot, which needs no flush.
		w.within(fullLimit, func() bool { return slow.stat.Last >= leader.stat.Applied }, "a follower did not store a small entry")
	}
	write(opPut)
	w.within(fullLimit, w.settled, "a put, and the nodes did not all apply it")
	slow.stall("apply", w.opt.Heal)
	slow.stall("flush", w.opt.Heal)
	for i := 0; i < writes && w.failure == ""; i++ {
		write(opKeep)
	}
	resume := func(lane string) {
		delete(slow.stalled, lane)
		slow.proceed(lane)
	}
	resume("apply")
	waited := false
	w.queue.after(200*time.Millisecond, func() { waited = true })
	w.within(fullLimit, func() bool { return waited }, "time stands still")
	if versions := w.check.model.keys[key]; w.failure == "" && len(versions) > 1+mostApplied {
		w.count.Faults[keptValuesTrials]++
		if tooFar := versions[1+mostApplied].revision; slow.view.KV.Revision() >= tooFar {
			w.violation("node %d cannot flush, and still applied more than %d puts with ignore_value", slow.id, mostApplied)
		}
	}
	resume("flush")
	w.within(fullLimit, w.settled, "a follower flushes again, and did not catch up")
}

func (*backpressure) await(w *world, ops ...*operation) {
	w.within(answerLimit, func() bool {
		return !slices.ContainsFunc(ops, func(op *operation) bool { return op.end == 0 })
	}, "sustained writes, and not all got a response")
}
