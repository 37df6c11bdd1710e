package apply

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// compactedBetweenLargeValues returns a machine whose next flush has small rows to delete, each beside a large row that stays. Some of them
// are tombstones, and some are not in the file yet.
func compactedBetweenLargeValues(t *testing.T, count int) *rig {
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	for i := range count {
		key := fmt.Sprint("head", i/2)
		r.commit(putOf(key, "v"), putOf(fmt.Sprint("blob", i), strings.Repeat("v", 4*os.Getpagesize())))
		if i%2 == 1 {
			r.commit(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte(key)}})
		}
		if i == count-3 {
			r.flush()
		}
	}
	r.commit(compactOf(r.m.Revision()))
	for !r.m.CompactStep() {
	}
	return r
}

func TestCompactionBetweenLargeValuesReusesPages(t *testing.T) {
	r := compactedBetweenLargeValues(t, 400)
	before := r.db.Size()
	r.m.LimitRewrites(int(before / 50))
	if r.flush(); r.db.Size() > before*3/2 || r.m.Compactable() > 0 {
		t.Errorf("the file grew from %d to %d bytes, and %d rows are left", before, r.db.Size(), r.m.Compactable())
	}
	t.Log(before, r.db.Size())
}

// After each commit, the file has the whole state, both for a snapshot and for a restart.
func TestPostponedRemovalsLeaveACompleteState(t *testing.T) {
	const count = 12
	want := compactedBetweenLargeValues(t, count).expected()
	for _, restarts := range []bool{false, true} {
		r := compactedBetweenLargeValues(t, count)
		state, commits := r.dump(), 0
		for ; r.m.Pending(); commits++ {
			r.m.LimitRewrites(1)
			f, err := r.m.Seal()
			testkit.Must(t, err)
			testkit.Must(t, r.m.Flushed(f, f.Commit()))
			testkit.Must(t, Verify(r.db, f.Index))
			x, err := f.Export()
			testkit.Must(t, err)
			path, err := exportFile(t, x)
			testkit.Must(t, err)
			if !reflect.DeepEqual(bucketsOf(t, path), want) {
				t.Fatalf("the snapshot after commit %d differs", commits)
			}
			if restarts {
				for r.reopen(); !r.m.CompactStep(); {
				}
			}
			if r.dump() != state {
				t.Fatalf("the state after commit %d differs", commits)
			}
		}
		if commits < 2 || r.m.CompactableBytes() != 0 || !reflect.DeepEqual(r.expected(), want) {
			t.Errorf("after %d commits, %d bytes are left to remove, or the file differs", commits, r.m.CompactableBytes())
		}
	}
}

// The share of the writes exceeds the window only when the removal is a whole compaction behind.
func TestOwedRemovalsExceedTheWindow(t *testing.T) {
	const writes = 20
	r := compactedBetweenLargeValues(t, 100)
	r.m.LimitRewrites(1)
	commit := func(most int) int {
		r.m.CompactAfter(Operations{Puts: writes})
		f, err := r.m.Seal()
		testkit.Must(t, err)
		f.limit.most = most
		testkit.Must(t, r.m.Flushed(f, f.Commit()))
		return f.Removal.Rows
	}
	if rows := commit(1 << 30); rows >= writes {
		t.Errorf("%d rows were deleted within the smallest window", rows)
	}
	for range 4 * writes {
		r.commit(putOf("k", "v"))
	}
	r.commit(compactOf(r.m.Revision()))
	if rows := commit(1); rows >= writes || !r.m.Backlog().RemovalOverdue {
		t.Errorf("%d rows were deleted within the smallest maximum; backlog %+v", rows, r.m.Backlog())
	}
	if rows := commit(1 << 30); rows < 3*writes || r.m.Backlog().RemovalOverdue {
		t.Errorf("%d rows were deleted for %d writes; backlog %+v", rows, 2*writes, r.m.Backlog())
	}
}
