package raftnode

import (
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/timeouts"
	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/raftnode/internal/work"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// slowWrite is the duration of a WAL write from which the wait for it costs more than a larger batch saves.
	slowWrite = 10 * time.Millisecond
	// lateElections is the number of election timeouts after which an apply is late. One apply can be large.
	lateElections = 3
)

// workMonitor measures the age of this member's oldest unfinished work, on the pause-safe clock. Health compares the ages with fixed
// limits (progress.go), and leadership compares them between members, which exchange them with heartbeats and their responses.
type workMonitor struct {
	*replica
	live  *liveness
	log   *walWriter
	state *stateStore

	wal, flush, apply work.Queue // local work, which does not depend on other members
	commit            work.Queue // on the leader: its durable entries that wait for a quorum

	walStall, stall time.Duration // of the WAL, and of the WAL or a flush; 0 without a stall
	stallBegan      steady.Time   // a stall can outlast its first job
	flushed         work.Cursor
	written         work.Cursor // on the leader: the end of its durable log
}

func newWorkMonitor(n *Node) *workMonitor {
	w, election := &workMonitor{replica: &n.replica, live: n.live, log: &n.wal, state: &n.state}, n.cfg.electionTimeout()
	w.wal.Limit = max(election, n.cfg.stallTimeout()) // as with etcd, a longer election timeout lets a leader have a slower disk
	w.flush.Limit = n.cfg.requestTimeout()            // no client waits for a flush, unless it makes the applies late
	w.apply.Limit, w.commit.Limit = lateElections*w.wal.Limit, election/2
	return w
}

// timedLane counts the jobs of a lane in a queue.
type timedLane struct {
	env.Lane
	queue *work.Queue
	now   func() steady.Time
}

func (l timedLane) Do(job func() error, done func(error)) {
	l.queue.Begin(l.now())
	l.Lane.Do(job, func(err error) {
		l.queue.End(l.now())
		done(err)
	})
}

func (w *workMonitor) tick() {
	w.checkStall()
	if !w.core.Running() {
		return
	}
	now, commit := w.live.now(), w.core.Status().Commit
	w.apply.Follow(now, w.applied, commit)
	w.flushed.Update(now, w.state.durable, w.state.durable+1, 0)
	if w.leads() {
		durable := w.core.LastDurable().Index
		w.written.Update(now, durable, durable+1, 0)
		w.commit.FollowSince(now, commit, durable, w.written.Moved)
	} else {
		w.apply.PeerReached(w.leaders().GetApplied())
		w.commit.Reset()
		w.written = work.Cursor{}
	}
	// Flushes are rare. If the leader's takes long, a flush of this member shows whether it shares the trouble.
	if age := w.leaders().Flush(); age >= w.flush.Limit/2 && now.Sub(w.flushed.Moved) >= w.flush.Limit/2 {
		w.state.flushSoon()
	}
}

// walAge includes the wait of a write that has found the disk full or its files deleted.
func (w *workMonitor) walAge() time.Duration {
	if w.log.writeWaits() {
		return w.live.since(w.log.full.since)
	}
	return w.wal.Age(w.live.now())
}

// checkStall logs and counts disk stalls.
func (w *workMonitor) checkStall() {
	previous, what := w.stall, "a WAL write"
	w.walStall = w.walAge()
	if w.walStall <= w.cfg.stallTimeout() {
		w.walStall = 0
	}
	w.stall = w.walStall
	if age := w.flush.Age(w.live.now()); age > max(w.stall, w.flush.Limit) {
		w.stall, what = age, "a commit of the state file"
	}
	if previous == 0 && w.stall > 0 {
		w.stats.DiskStalls++
		w.stallBegan = w.live.now().Add(-w.stall)
		w.logger.Warn("disk stalled: "+what+" has not finished", "elapsed", w.stall, "leads", w.leads())
	} else if previous > 0 && w.stall == 0 {
		elapsed := w.live.since(w.stallBegan)
		w.logger.Warn("disk stall is over", "elapsed", elapsed)
		observe(w.cfg.Observe.DiskStall, elapsed)
	}
}

// proposesDuringWrite reports whether the leader gives its followers the next entry without waiting for its current WAL job. During a
// stall it keeps only one entry ahead of its disk, which shows whether the followers can store it.
func (w *workMonitor) proposesDuringWrite() bool {
	if w.walStall > 0 || w.log.writeWaits() {
		return w.core.LastIndex() == w.core.LastDurable().Index
	}
	previous, _ := w.wal.Last()
	return w.wal.Busy() && max(previous, w.walAge()) >= slowWrite && w.core.Status().Commit >= w.core.LastIndex()
}

// leaders returns the ages of the leader's work on a follower, or nil.
func (w *workMonitor) leaders() *peerpb.Condition { return w.live.Condition(w.leader) }

// walHangs reports whether the WAL is stalled, and not just as slow as before.
func (w *workMonitor) walHangs() bool {
	previous, _ := w.wal.Last()
	return w.walStall > work.FasterFactor*previous
}

// lateAlone reports whether this follower's WAL or applies are far overdue, while the leader is much faster.
func (w *workMonitor) lateAlone() bool {
	leader := w.leaders()
	return work.Comparison{
		WAL: w.walStall, WALLimit: timeouts.BehindElections * w.cfg.electionTimeout(), WALHangs: w.walHangs(), Sealing: w.log.sealing(),
		Apply: w.apply.Age(w.live.now()), ApplyLimit: timeouts.BehindElections * w.apply.Limit,
		LeaderReports: leader != nil, LeaderWAL: leader.WAL(), LeaderOldest: leader.Oldest(),
		LeaderAhead: leader.GetApplied() > min(w.applied, w.core.LastDurable().Index),
	}.LateAlone()
}

// sharesSlowWAL reports whether a follower's WAL is slow, and this leader's is not much faster. A few jobs then explain a long lag.
func (w *workMonitor) sharesSlowWAL(id uint64) bool {
	own, _ := w.wal.Last()
	theirs := w.live.Condition(id).WAL()
	return theirs >= w.cfg.electionTimeout()/work.FasterFactor && theirs < work.FasterFactor*max(own, w.walAge())
}

// sharesLateApply reports whether late applies hold up a follower, this leader and its commits. The follower only pushed back first.
func (w *workMonitor) sharesLateApply(id uint64) bool {
	now := w.live.now()
	return w.commit.Late(now) && w.apply.Late(now) && w.live.Condition(id).Apply() > w.apply.Limit
}

// condition returns the ages for the peers.
func (w *workMonitor) condition() *peerpb.Condition {
	now := w.live.now()
	c := &peerpb.Condition{
		WalMs: max(w.wal.Recent(now), w.walAge()).Milliseconds(), FlushMs: w.flush.Recent(now).Milliseconds(),
		ApplyMs: w.apply.Recent(now).Milliseconds(), SinceFlushMs: now.Sub(w.flushed.Moved).Milliseconds(),
		Applied: w.applied, CommitsLate: w.commit.Late(now),
	}
	if w.core.Running() {
		c.Durable = w.core.LastDurable().Index
	}
	return c
}
