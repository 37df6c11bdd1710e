package raftnode

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// disk is what the wal lane owns.
type disk struct {
	hardFile *wal.HardStateFile
	hard     wal.HardState // as last saved
	log      *wal.Log
}

func (d *disk) close() error {
	var logErr, hardErr error
	if d.log != nil {
		logErr = d.log.Close()
	}
	if d.hardFile != nil {
		hardErr = d.hardFile.Close()
	}
	return cmp.Or(logErr, hardErr)
}

// appendQueue holds raft's MsgStorageAppend messages until the wal lane is free. All that is queued then goes to disk
// as one frame under one fsync.
type appendQueue struct {
	msgs       []*raftpb.Message
	writing    []*raftpb.Entry // of the write that is on the lane or waits for space
	busy       bool            // a write is on the lane
	installing bool            // that write is a snapshot's
	last       uint64          // index of the last entry handed over, written or not; 0: none yet
	idleFrom   time.Duration   // when the last write finished
	sealed     bool            // the last frame has its evidence behind it
	sealCommit uint64          // the commit index of that seal
	spares     bool            // the log may have spare segments
	// blocked repeats the write that found no space; nil if none waits. busy is set while it does.
	blocked func()
	ahead   ahead // of the write that waits
}

func (q *appendQueue) push(m *raftpb.Message) {
	q.msgs = append(q.msgs, m)
	if es := m.GetEntries(); len(es) > 0 {
		q.last = es[len(es)-1].GetIndex()
	}
}

// unwritten returns a leader's entry that is not durable yet, or nil. A follower's queue can have several entries with one index.
func (q *appendQueue) unwritten(index uint64) *raftpb.Entry {
	entries := q.writing
	for i := 0; ; i++ {
		if len(entries) > 0 && entries[0].GetIndex() <= index && index <= entries[len(entries)-1].GetIndex() {
			return entries[index-entries[0].GetIndex()]
		}
		if i == len(q.msgs) {
			return nil
		}
		entries = q.msgs[i].GetEntries()
	}
}

// appendWork is several MsgStorageAppend messages merged.
type appendWork struct {
	entries    []*raftpb.Entry
	term, vote uint64 // 0, 0: unchanged
	commit     uint64
	snapshot   *raftpb.Snapshot
	responses  []*raftpb.Message
	written    func() // see wal.Record
}

// take merges the queued messages up to the next snapshot, which is always handled alone.
func (q *appendQueue) take() appendWork {
	var w appendWork
	i := 0
	for ; i < len(q.msgs); i++ {
		m := q.msgs[i]
		if snap := m.GetSnapshot(); snap != nil && !raft.IsEmptySnap(snap) {
			if i > 0 {
				break
			}
			w.add(m)
			w.snapshot = snap
			i++
			break
		}
		w.add(m)
	}
	q.msgs = append(q.msgs[:0:0], q.msgs[i:]...)
	return w
}

// add merges one more message: entries with index i replace everything from i on.
func (w *appendWork) add(m *raftpb.Message) {
	if es := m.GetEntries(); len(es) > 0 {
		if len(w.entries) > 0 {
			at, first := es[0].GetIndex(), w.entries[0].GetIndex()
			if at <= first {
				w.entries = nil
			} else {
				invariant.Check(at <= first+uint64(len(w.entries)), "gap in appends: %d entries from %d, then %d",
					len(w.entries), first, at)
				w.entries = w.entries[: at-first : at-first]
			}
		}
		w.entries = append(w.entries, es...)
	}
	if m.Term != nil {
		w.term, w.vote = m.GetTerm(), m.GetVote()
		w.commit = max(w.commit, m.GetCommit())
	}
	w.responses = append(w.responses, m.GetResponses()...)
}

// lastIndex returns the end of raft's log, including the entries that are not durable yet.
func (n *Node) lastIndex() uint64 { return max(n.appends.last, n.mem.last()) }

// startAppend gives the wal lane its next write, if it is free and there is one.
func (n *Node) startAppend() {
	n.voteAhead()
	n.renewLog()
	for !n.appends.busy && len(n.appends.msgs) > 0 && !n.stopped {
		w := n.appends.take()
		if w.snapshot != nil {
			n.install(w)
			continue
		}
		if len(w.entries) == 0 && !n.hardChanged(w) {
			// Only the commit index moved. Raft does not need it to be durable, so the next frame carries it as a hint.
			n.appended(w)
			continue
		}
		n.writeWAL(w)
	}
}

// onWAL runs work on the wal lane, and then done on the loop, unless the node has stopped by then. Every job for that lane starts here,
// except the one that closes the files, so that the watchdog sees them all.
func (n *Node) onWAL(work func() error, done func(error)) {
	n.stall.jobQueued()
	n.walLane.Do(work, func(err error) { n.stall.jobEnded(done, err) })
}

// hardChanged compares with what is durable: the loop's copy is updated after each save.
func (n *Node) hardChanged(w appendWork) bool {
	return newer(w.term, w.vote, n.mem.hard.GetTerm(), n.mem.hard.GetVote())
}

// writeWAL writes and syncs one frame on the wal lane, and then delivers the messages that waited for it.
func (n *Node) writeWAL(w appendWork) {
	n.appends.writing = w.entries
	n.appends.busy = true
	w.commit = max(w.commit, n.mem.hard.GetCommit()) // what was passed over without a write since the last one
	var took, tookToWrite time.Duration
	var wantsNext bool
	var written uint64
	leads, queued := n.leads(), n.env.Clock.Now()
	n.onWAL(func() error {
		if leads {
			n.env.GiveWay() // to the messages with these entries: they have the longer way, and a write holds on to its processor
		}
		start, before := n.env.Clock.Now(), n.disk.log.Written()
		w.written = func() { tookToWrite = n.env.Clock.Now() - start }
		err := n.disk.write(n.env.FS, w, nil)
		took, written = n.env.Clock.Now()-start, n.disk.log.Written()-before
		wantsNext = n.disk.log.WantsNext()
		return err
	}, func(err error) {
		if errors.Is(err, env.ErrNoSpace) {
			n.appends.ahead.begin(&w)
			n.waitForSpace(func() { n.writeWAL(w) }) // and all others behind it
			n.voteAhead()
			return
		}
		n.appends.busy, n.appends.blocked, n.appends.ahead = false, nil, ahead{}
		n.appends.writing, n.appends.idleFrom = nil, n.env.Clock.Now()
		if err != nil {
			n.fail(fmt.Errorf("write-ahead log: %w", err))
			return
		}
		if len(w.entries) > 0 {
			n.appends.sealed = false
			n.stats.LogBytes += written
			n.meter.Synced(n.appends.idleFrom - queued)
			observe(n.cfg.Observe.WALSync, took)
			if tookToWrite > 0 {
				observe(n.cfg.Observe.WALWrite, tookToWrite)
			}
		}
		if wantsNext {
			n.prepareSegment()
		}
		n.appended(w)
		n.startAppend()
		n.schedule()
	})
}

// prepareSegment makes the log's next file ahead of need, beside the wal lane. Without it an append only takes longer. The snap lane
// would be too late: it is busy for minutes while it copies a large state.
func (n *Node) prepareSegment() {
	n.verifier.lane.Do(func() error { return wal.PrepareSegment(n.env.FS, walDir, n.cfg.SegmentBytes) }, func(err error) {
		if err != nil {
			n.logger.Warn("failed to preallocate the next WAL segment", "error", err)
		}
	})
}

// write makes term and vote durable, then the entries, in a log that starts anew after reset if there is one. Nothing of w
// is answered before it returns. After env.ErrNoSpace, with the ballast gone, nothing is in doubt, and it may be called
// again.
func (d *disk) write(f env.FS, w appendWork, reset *wal.Snapshot) error {
	return ballast.Spend(f, func() error {
		if err := d.saveHard(w); err != nil {
			return err
		}
		if len(w.entries) == 0 && reset == nil {
			return nil
		}
		return d.log.Append(wal.Record{Reset: reset, Entries: w.entries, Commit: w.commit, Written: w.written}, true)
	})
}

func (d *disk) saveHard(w appendWork) error {
	if !newer(w.term, w.vote, d.hard.Term, d.hard.Vote) {
		return nil
	}
	next := wal.HardState{Term: w.term, Vote: w.vote, BootEpoch: d.hard.BootEpoch}
	if err := d.hardFile.Save(next); err != nil {
		return fmt.Errorf("save hard state (term %d, vote %x): %w", w.term, w.vote, err)
	}
	d.hard = next
	return nil
}

// appended publishes what is durable now and delivers the messages that waited for it, in the order raft gave them.
func (n *Node) appended(w appendWork) {
	n.mem.append(w.entries)
	if w.term != 0 {
		n.promised(w.term, w.vote, w.commit)
	}
	for _, m := range w.responses {
		n.route(m)
	}
	if len(w.entries) > 0 {
		n.followerCommit.appended()
	}
}

// sealIdle writes evidence behind the last frame once the log has been quiet for a moment: a damaged frame before a
// valid one cannot be a torn write. The seal is synced, because until the next flush nothing else proves that after a power loss.
//
// The seal also records the commit index, up to which a restart without a quorum applies the log. So it is repeated if that index
// advances later.
func (n *Node) sealIdle(now time.Duration) {
	q, commit := &n.appends, n.mem.hard.GetCommit()
	if q.busy || q.sealed && commit <= q.sealCommit || n.raw == nil || now-q.idleFrom < sealAfter {
		return
	}
	q.busy, q.sealed, q.sealCommit = true, true, commit
	recorded := false
	n.onWAL(func() error {
		if err := n.disk.log.Seal(commit); err != nil {
			return err
		}
		recorded = n.disk.log.CommitHint() >= commit
		return n.disk.log.Sync()
	}, func(err error) {
		q.busy = false
		n.flush.soon = n.flush.soon || !recorded           // the state file has to record the index instead
		if err != nil && !errors.Is(err, env.ErrNoSpace) { // without space the last frame only stays without its evidence
			n.fail(fmt.Errorf("seal the write-ahead log: %w", err))
			return
		}
		n.startAppend()
		n.schedule()
	})
}

func observe(f func(time.Duration), d time.Duration) {
	if f != nil {
		f(d)
	}
}
