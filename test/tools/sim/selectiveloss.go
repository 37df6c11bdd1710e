package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// selectiveLosses make links drop one type of message and deliver all others, so that neither side notices a broken connection.
type selectiveLosses struct {
	noFault
	every time.Duration
}

const (
	droppedAppends = "appends dropped selectively"
	droppedOthers  = "other messages dropped selectively"
)

// droppableTypes are the types other than MsgApp that a link may drop, as describe names them.
var droppableTypes = []string{
	"MsgAppResp", "MsgHeartbeat", "MsgHeartbeatResp", "MsgPreVote", "MsgPreVoteResp", "MsgVote", "MsgVoteResp", "MsgTimeoutNow", "MsgSnap",
	"MsgReadIndex", "MsgReadIndexResp", "Forward", "ForwardRefused", "LeaseRound", "LeaseRoundAck", "LeaseSurvey", "LeaseTable", "Committed",
}

// flow is the messages of one type on one link.
type flow struct {
	link
	messageType string
}

func (f *selectiveLosses) draw(rng *rand.Rand, _ *Options) {
	if rng.IntN(4) == 0 {
		f.every = uniform(rng, 2*time.Second, 10*time.Second)
	}
}

func (*selectiveLosses) floors() []floor {
	return []floor{faultFloor(45, droppedAppends, 10_000), faultFloor(45, droppedOthers, 10_000)}
}

func (f *selectiveLosses) plan(w *world) {
	w.every(f.every, func() {
		messageType, d := "MsgApp", uniform(w.rng, time.Second, 8*time.Second)
		if w.rng.IntN(3) > 0 {
			messageType = pick(w.rng, droppableTypes)
		}
		for _, l := range w.net.someLinksOf(pick(w.rng, w.nodes)) {
			w.net.drop(l, messageType, d)
		}
	})
}

// drop makes a link lose the messages of one type for d, or until the first phase ends.
func (n *network) drop(l link, messageType string, d time.Duration) {
	n.w.trace.event(n.w.queue.now, l.from, "link drops "+messageType, l.to, uint64(d))
	f := flow{l, messageType}
	n.dropUntil[f] = max(n.dropUntil[f], n.w.queue.now+d)
	n.lastDrop = max(n.lastDrop, n.dropUntil[f])
}

func (n *network) drops(l link, m *peerpb.Message) bool {
	if len(n.dropUntil) == 0 {
		return false
	}
	switch messageType := describe(m); {
	case n.dropUntil[flow{l, messageType}] <= n.w.queue.now:
		return false
	case messageType == "MsgApp":
		n.w.count.Faults[droppedAppends]++
	default:
		n.w.count.Faults[droppedOthers]++
	}
	return true
}

// dropsSome reports whether a link loses the messages of any type.
func (n *network) dropsSome(l link) bool {
	drops := func(messageType string) bool { return n.dropUntil[flow{l, messageType}] > n.w.queue.now }
	return len(n.dropUntil) > 0 && (drops("MsgApp") || slices.ContainsFunc(droppableTypes, drops))
}
