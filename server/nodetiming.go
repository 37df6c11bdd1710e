package server

import (
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/timing"
)

// timingQueryLimit is how long a canceled request waits for the loop to say where its time went.
const timingQueryLimit = time.Second

// nodeTiming turns the node's timestamps into laps of a request's timer.
type nodeTiming struct {
	origin time.Time // when the node's clock was zero
	post   func(func())
}

// lap records the stages that a request passed in the node. t may be nil.
func (n nodeTiming) lap(t *timing.Timer, stages raftnode.Timing) {
	t.Lap(timing.Queue, n.origin.Add(stages.Started))
	t.Lap(timing.Quorum, n.origin.Add(stages.Appended))
	t.Lap(timing.WAL, n.origin.Add(stages.Synced))
	t.Lap(timing.Quorum, n.origin.Add(stages.Committed))
	t.Lap(timing.Queue, n.origin.Add(stages.Applying))
	t.Lap(timing.Apply, n.origin.Add(stages.Applied))
	t.Enter(timing.Other)
}

// lapCanceled is lap for a request whose client has gone before the node responded. Only the loop may call stages then.
func (n nodeTiming) lapCanceled(t *timing.Timer, stages func() raftnode.Timing) {
	if t == nil {
		return
	}
	response := make(chan raftnode.Timing, 1)
	n.post(func() { response <- stages() })
	select {
	case got := <-response:
		n.lap(t, got)
	case <-time.After(timingQueryLimit):
		t.Lap(timing.Queue, time.Now())
	}
}
