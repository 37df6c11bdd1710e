package raftnode

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
)

type setClock struct {
	env.Clock
	now time.Duration
}

func (c *setClock) Now() time.Duration { return c.now }

// passThrough takes an entry through all stages, a nanosecond apart.
func passThrough(l *timeline, clock *setClock, entries []*raftpb.Entry, synced *raftpb.Message) {
	clock.now++
	l.appending(entries)
	clock.now++
	l.laneResponded(synced)
	clock.now++
	l.committing(entries)
}

func entryAt(index uint64) ([]*raftpb.Entry, *raftpb.Message) {
	return []*raftpb.Entry{{Index: &index}}, &raftpb.Message{Type: raftpb.MsgStorageAppendResp.Enum(), Index: &index}
}

func TestTimelineForgetsReplacedEntries(t *testing.T) {
	clock := &setClock{}
	l := &timeline{clock: clock}
	lost, lostSynced := entryAt(5)
	clock.now = 10
	l.appending(lost)
	l.laneResponded(lostSynced)
	entries, synced := entryAt(5)
	clock.now = 100
	passThrough(l, clock, entries, synced)
	l.beginResponses(5, 110, 7)
	if got, want := l.ofWrite(50), (Timing{50, 101, 102, 103, 110, 117}); got != want {
		t.Errorf("timing is %+v, want %+v", got, want)
	}
}

// The log is always two entries ahead of the state machine here, so the timeline is never empty.
func TestTimelineDoesNotAllocate(t *testing.T) {
	clock := &setClock{}
	l := &timeline{clock: clock}
	entries, synced := entryAt(2)
	allocations := testing.AllocsPerRun(1, func() {
		for range 1000 {
			*synced.Index++ // and the entry's
			passThrough(l, clock, entries, synced)
			l.beginResponses(*synced.Index-2, clock.now, 1)
			l.endResponses(*synced.Index - 2)
		}
	})
	if allocations != 0 || len(l.appended) != 2 || len(l.synced) != 2 || len(l.committed) != 2 {
		t.Errorf("%v allocations, and the timeline has %+v; want none, and two entries per stage", allocations, l)
	}
}
