package sim

import (
	"slices"
	"testing"
	"time"
)

// A follower without space for the snapshot that it needs catches up when there is space again.
func TestFullFollowerThatNeedsSnapshot(t *testing.T) {
	w := quietWorld(t, func(o *Options) { o.FullEvery, o.SnapshotEntries, o.CatchUpEntries = time.Hour, 5, 1 })
	lead := w.newestLeader()
	behind := w.another(lead)
	w.net.isolate(behind)
	for w.failure == "" && lead.stat.First <= behind.stat.Last+1 {
		w.answered(lead, opUnique)
	}

	w.left, w.squeezed = ballastBytes, slices.Clone(w.nodes)
	w.net.heal()
	until := w.queue.now + fullLimit/2
	w.within(fullLimit, func() bool { return w.queue.now >= until }, "time stood still")
	if behind.stat.SnapshotsInstalled > 0 || !lead.view.NoSpace() {
		t.Fatalf("on full disks, %d snapshots were installed, and the alarm is %t", behind.stat.SnapshotsInstalled, lead.view.NoSpace())
	}
	for _, n := range w.squeezed {
		n.free()
	}
	w.squeezed = nil
	w.expectWriteAfterAlarm()
	w.within(fullLimit, w.settled, "the follower did not catch up")
	if w.failure != "" {
		t.Fatal(w.failure)
	}
}
