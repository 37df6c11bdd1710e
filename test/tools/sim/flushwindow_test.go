package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestSparseCompaction removes rows that each rewrite a page. A commit must stop at its flush window. A node whose next commit hangs
// must keep applying, and must finish the removal when the commit ends, or after a crash.
func TestSparseCompaction(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { compactSparsely(t, seed) })
	}
}

func compactSparsely(t *testing.T, seed uint64) {
	const rows, valueBytes, memory = 60, 4 << 10, 4 << 20 // the smallest window holds four such rows
	w, err := newWorld(seed, Options{
		Nodes: 3, Heal: time.Minute, DelayMean: time.Millisecond, LaneTime: time.Millisecond, DownFor: time.Second, Pieces: 1,
		SnapshotEntries: 1000, CatchUpEntries: 100, RecentRows: 10, Keys: 1, ThinkMean: time.Second, Memory: memory,
	}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer w.close()
	defer seedRaft(seed)()
	w.faulty = false
	await := func(done func() bool, what string) {
		t.Helper()
		if w.within(fullLimit, done, what); w.failure != "" {
			t.Fatal(w.failure)
		}
	}
	for _, n := range w.nodes {
		n.start()
	}
	await(w.writes(1, nil), "no write was accepted")
	leader := w.leaderNode()
	send := func(op *operation) {
		w.load.send(leader, op, func() {})
		await(func() bool { return op.end != 0 && w.settled() }, "a write was not applied everywhere")
	}
	put := func(key string, bytes int) {
		w.load.next++
		send(&operation{kind: opPut, key: key, value: fmt.Sprint("v", w.load.next, strings.Repeat(".", bytes))})
	}
	for i := range rows {
		put("overwritten", valueBytes)
		put(fmt.Sprint("kept", i), 0)
	}
	for range compactBehind {
		put("overwritten", 0)
	}

	slow := w.another(leader)
	w.load.send(leader, &operation{kind: opCompact}, func() {})
	await(func() bool {
		s := slow.raft.Status()
		return s.RowsCompacted >= rows-1 && s.CompactionRows > 0
	}, "no commit postponed a removal")
	slow.stall("flush", w.opt.Heal)
	await(func() bool { return leader.stat.CompactionRows == 0 }, "the leader did not remove its compacted rows")
	for range 10 {
		put("overwritten", valueBytes/2)
	}
	if left := slow.stat.CompactionRows; left < rows*3/4 {
		t.Errorf("only %d of %d compacted rows are left while a commit hangs", left, rows)
	}
	delete(slow.stalled, "flush")
	if seed%2 == 0 {
		slow.proceed("flush")
	} else {
		slow.crash(true)
	}
	await(func() bool { return slow.raft != nil && w.settled() && slow.stat.CompactionRows == 0 }, "the removal did not resume")
}
