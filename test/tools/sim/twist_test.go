package sim

import (
	"testing"
	"time"
)

// The repair of a corrupt state file also ends a divergence that no comparison has found yet.
func TestRepairPrecedesComparison(t *testing.T) {
	w := quietWorld(t, func(o *Options) { o.CheckEvery, o.FlushInterval = time.Minute, 100*time.Millisecond })
	lead := w.newestLeader()
	put := w.answered(lead, opUnique)
	w.wait(time.Second) // for the flush
	db := lead.stateFile()
	lead.rotten, lead.hurt = db, true
	lead.damage("value", db, 0, int(lead.sizeOf(db)), func(p []byte) { flipValue(p, put.value) })
	w.queue.after(time.Second, func() { lead.guard(func() { lead.raft.Scrub(func() {}) }) })

	w.twistTrial(true)
	if w.failure != "" {
		t.Fatal(w.failure)
	}
	if w.count.Twisted != 1 || w.count.Diverged != 0 || lead.stat.SnapshotsInstalled != 1 {
		t.Errorf("%d divergences, %d found by a comparison, %d snapshots installed; want 1, 0, 1",
			w.count.Twisted, w.count.Diverged, lead.stat.SnapshotsInstalled)
	}
}
