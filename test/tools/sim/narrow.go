package sim

import (
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const narrowCatchUps = "snapshots over a narrow link"

// narrowLink carries one chunk of a snapshot at a time, so a duplicate delays all later chunks.
type narrowLink struct {
	perChunk time.Duration // 0 if the link is not narrow
	freeAt   time.Duration
}

// transit returns the additional time that a message takes if it is sent now.
func (l *narrowLink) transit(m *peerpb.Message, now time.Duration) time.Duration {
	if l.perChunk == 0 || len(m.GetSnapshotChunk().GetData()) == 0 {
		return 0
	}
	l.freeAt = max(l.freeAt, now) + l.perChunk
	return l.freeAt - now
}

// catchUpOverNarrowLink starts a follower that needs a snapshot. It must catch up while each chunk takes seconds, and while the leader's
// disk has no room for a copy of its state.
func (w *world) catchUpOverNarrowLink(lead, follower *node) {
	const mostChunks = 4 * maxPieces // with duplicates
	w.net.narrow = narrowLink{perChunk: time.Second + time.Duration(w.rng.Int64N(int64(14*time.Second)))}
	w.trace.event(w.queue.now, follower.id, "trial: narrow link", uint64(w.net.narrow.perChunk))
	if w.opt.FullEvery > 0 {
		w.squeezed, w.left = []*node{lead}, ballastBytes
	}
	follower.frozen = false
	follower.start()
	w.within(snapshotLimit+mostChunks*w.net.narrow.perChunk, func() bool { return follower.stat.Ready && w.settled() },
		"a follower did not catch up over a narrow link")
	if w.net.narrow.freeAt > 0 {
		w.count.Faults[narrowCatchUps]++
	}
	w.net.narrow, w.squeezed = narrowLink{}, nil
	lead.free()
	if w.opt.FullEvery > 0 {
		w.expectWriteAfterAlarm()
	} else {
		w.within(fullLimit, w.writes(1, nil), "no write was accepted after a catch-up")
	}
}
