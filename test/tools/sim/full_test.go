package sim

import (
	"slices"
	"testing"
	"time"
)

// A follower without space for the snapshot that it needs cannot learn of the alarm. It catches up when there is space again.
func TestAlarmBesideFollowerThatNeedsSnapshot(t *testing.T) {
	w := quietWorld(t, func(o *Options) { o.FullEvery, o.SnapshotEntries, o.CatchUpEntries = time.Hour, 5, 1 })
	lead := w.newestLeader()
	behind := w.another(lead)
	w.net.isolate(behind)
	for w.failure == "" && lead.stat.First <= behind.stat.Last+1 {
		w.answered(lead, opUnique)
	}
	if behind.catchUpLacksSpace() {
		t.Error("the follower is excused before it has tried to fetch a snapshot")
	}

	w.left, w.squeezed = ballastBytes, slices.Clone(w.nodes)
	w.net.heal()
	w.expectAlarm()
	w.within(fullLimit, w.settled, "the follower did not catch up")
	if w.failure != "" {
		t.Fatal(w.failure)
	}
	if behind.noRoomFor == 0 || behind.catchUpLacksSpace() {
		t.Errorf("the follower had no space for the snapshot at index %d, and has applied index %d", behind.noRoomFor, behind.stat.Applied)
	}
}
