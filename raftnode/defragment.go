package raftnode

import (
	"errors"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/pacing"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// Why a defragmentation has failed, besides errors of the disk.
var (
	// ErrDefragmentNoSpace means that the disk has no space for the copy.
	ErrDefragmentNoSpace = errors.New("not enough free disk space for a copy of the live data")
	// ErrDefragmentState means that the state is lost, or that a snapshot is about to replace it.
	ErrDefragmentState = errors.New("the state of this member is being replaced")
)

const (
	// A defragmentation starts by itself when half of the file, and at least minFreeBytes, have been free for sparseFor. Without that
	// delay every compaction would cause a copy. Members add up to a quarter at random, so that they rarely copy at the same time.
	minFreeBytes = 64 << 20
	sparseFor    = time.Hour

	// defragSpareBytes is the disk space that a copy always leaves for the WAL and the state file.
	defragSpareBytes = 8 << 20

	// A step counts as work for the pacer only up to its estimated CPU time, because the window already limits the delay by a slow disk.
	defragCPUPerByte = 2 * time.Nanosecond
)

// defragmenter shrinks the state file while the member serves. It schedules the steps of a [backend.Defragmentation]. Nothing about it is
// replicated, and views, watchers and the key index do not notice the switch.
//
// A run first waits until compacted rows are removed, because those are the space that the caller wants back. Then it copies, switches
// and deletes the old file. It gives up, and deletes the copy, after any error, when disk space is short, and when a snapshot is fetched.
//
// Invariants:
//
//   - Each step runs between two flushes, so it never overlaps a commit, an installation or the closing of the file.
//   - The switch runs on lane apply, like an installation and a quarantine, and no commit separates it from the last sync of the copy.
//   - The directory of the copy is created on lane snap, like the directory of a fetched snapshot, so the two get different numbers.
//   - A copy does not use up so much space that it raises the NOSPACE alarm.
type defragmenter struct {
	*replica
	host    defragmenterHost
	lane    env.Lane
	fetcher *snapshotFetcher
	state   *stateStore
	space   *diskSpace

	run    *defragRun    // nil unless a defragmentation is running
	queued []func(error) // requests for the next run
	dueAt  time.Duration // of the automatic run; 0 while the file has little free space
}

// defragmenterHost is what the defragmenter needs from the node.
type defragmenterHost interface {
	canPinState() bool
	AwaitCompaction(done func())
	StateDamaged(why error)
	fail(err error)
}

// defragRun is one defragmentation.
type defragRun struct {
	waiters []func(error)
	start   time.Duration
	before  int64 // size of the file
	// compactRevision is the last compaction whose rows this run leaves out.
	compactRevision int64
	compacting      bool // those rows are not removed yet

	file   *backend.Defragmentation // belongs to the job that is running
	budget spaceBudget
	window flushWindow // the size of a step
}

func newDefragmenter(n *Node) *defragmenter {
	return &defragmenter{replica: &n.replica, host: n, lane: n.env.Lane("snap"), fetcher: n.fetcher, state: &n.state, space: &n.space}
}

// Defragment returns the free space in the state file to the file system. done runs on the loop when the old file is deleted, or with the
// reason for a failure.
func (n *Node) Defragment(done func(error)) { n.defrag.request(done) }

func (d *defragmenter) request(done func(error)) {
	switch r := d.run; {
	case r == nil:
		d.start("requested", []func(error){done})
	case r.compactRevision == d.view.KV.CompactRevision(): // a new run would free nothing more
		r.waiters = append(r.waiters, done)
	default:
		d.queued = append(d.queued, done)
	}
}

func (d *defragmenter) tick(now time.Duration) {
	if r := d.run; r != nil {
		if err := d.obstacle(); err != nil && r.compacting { // the removal may never end
			d.end(err)
		}
		d.cfg.Pacer.Pause(pacing.Maintenance, 0)
		return
	}
	switch free := d.state.size - d.state.inUse; {
	case d.cfg.ManualDefragment, free < max(minFreeBytes, d.state.size/2):
		d.dueAt = 0
	case d.dueAt == 0:
		d.dueAt = now + sparseFor + time.Duration(d.env.Rand.Int64N(int64(sparseFor/4)))
	case now >= d.dueAt:
		d.start("half of the file has been free for an hour", nil)
	}
}

// obstacle returns the reason why no copy can be made now, or nil.
func (d *defragmenter) obstacle() error {
	switch {
	case d.stopped:
		return ErrStopped
	case !d.host.canPinState() || !d.fetcher.idle():
		return ErrDefragmentState
	case d.state.diskFull(), d.state.removal.noSpace:
		return ErrDefragmentNoSpace
	}
	return nil
}

func (d *defragmenter) start(reason string, waiters []func(error)) {
	if err := d.obstacle(); err != nil {
		respond(waiters, err)
		return
	}
	r := &defragRun{
		waiters: waiters, start: d.env.Clock.Now(), before: d.state.size,
		compactRevision: d.view.KV.CompactRevision(), compacting: true,
		window: flushBytes / 2, // the first step only creates the file, and doubles this
	}
	d.run = r
	d.logger.Info("defragmenting the state file", "reason", reason, "bytes", d.state.size, "bytes-in-use", d.state.inUse)
	d.report()
	d.host.AwaitCompaction(func() {
		if d.run == r {
			r.compacting = false
			d.state.currentFile(d.prepare)
		}
	})
}

// prepare checks the disk space and creates the directory of the copy.
func (d *defragmenter) prepare(db *backend.DB) {
	if db == nil {
		d.end(ErrDefragmentState)
		return
	}
	r := d.run
	r.budget = newSpaceBudget(d.space, d.state.reusable(false))
	// Half-empty pages count as in use, and the live bytes ignore compression. The steps notice if this estimate is too low.
	need := uint64(min(d.state.inUse, d.view.KV.LiveBytes()))
	d.do(d.lane, func() (err error) {
		if _, err = r.budget.check(d.env.FS, need); err == nil {
			r.file, err = db.Defragment(d.env.FS, stateDir, d.cfg.Backend)
		}
		return err
	}, func(err error) {
		if err != nil {
			d.end(err)
			return
		}
		d.step()
	})
}

// step advances the copy, and switches to it when it is ready.
func (d *defragmenter) step() {
	if err := d.obstacle(); err != nil {
		d.cleanUp(err)
		return
	}
	r, ready := d.run, false
	bytes := min(r.window.bytes(d.cfg.Memory), int(defragStepBudget.of(d.cfg.Memory)))
	d.runJob(func() error {
		surplus, err := r.budget.check(d.env.FS, 0)
		if err == nil {
			bytes = int(min(uint64(bytes), flushBytes+surplus/2)) // pages may be half empty
			ready, err = r.file.StepBy(bytes)
		}
		return err
	}, func() error {
		if !ready {
			return nil
		}
		return r.file.Switch()
	}, func(took time.Duration, err error) {
		r.window.adjust(bytes, took, d.state.commitTime(), 2)
		pause := d.cfg.Pacer.Pause(pacing.Maintenance, min(took, time.Duration(bytes)*defragCPUPerByte))
		switch {
		case errors.Is(err, backend.ErrSwitchUnknown):
			d.host.fail(err)
		case err != nil || ready:
			d.after(pause, func() { d.cleanUp(err) })
		default:
			d.after(pause, d.step)
		}
		if errors.Is(err, backend.ErrDamaged) {
			d.host.StateDamaged(err)
		}
	})
}

// cleanUp deletes the file that is not current, part by part, and then ends the run with result.
func (d *defragmenter) cleanUp(result error) {
	r := d.run
	var status backend.CleanupStatus
	d.runJob(func() (err error) {
		status, err = r.file.Cleanup()
		return err
	}, func() error { return nil }, func(took time.Duration, err error) {
		if err != nil {
			d.logger.Warn("failed to delete an unused state file; the next start deletes it", "error", err)
		}
		switch status {
		case backend.CleanupDone:
			d.end(result)
		case backend.CleanupPinned:
			d.after(d.cfg.Tick, func() { d.cleanUp(result) })
		default:
			d.after(d.cfg.Pacer.Pause(pacing.Maintenance, took), func() { d.cleanUp(result) })
		}
	})
}

// runJob runs a job between two flushes. Unless the node has stopped, it then tells done how long work took.
func (d *defragmenter) runJob(work, then func() error, done func(took time.Duration, err error)) {
	clock := d.env.Clock
	var took time.Duration
	d.state.betweenFlushes(func() error {
		start := clock.Now()
		err := work()
		took = clock.Now() - start
		return err
	}, then, func(err error) {
		if d.stopped {
			return
		}
		d.schedule() // publishes the size of the file
		done(took, err)
	})
}

// after always goes through a timer, so that waiting flushes come before the next job.
func (d *defragmenter) after(pause time.Duration, f func()) {
	d.env.Clock.After(pause, func() {
		if !d.stopped {
			f()
		}
	})
}

func (d *defragmenter) end(err error) {
	r, queued := d.run, d.queued
	d.run, d.queued, d.dueAt = nil, nil, 0
	switch {
	case errors.Is(err, backend.ErrClosed):
		err = ErrDefragmentState
	case errors.Is(err, env.ErrNoSpace):
		err = fmt.Errorf("%w: %w", ErrDefragmentNoSpace, err)
	}
	elapsed := d.env.Clock.Now() - r.start
	if err != nil {
		d.logger.Warn("defragmentation failed; the state file is unchanged", "error", err, "elapsed", elapsed)
	} else {
		d.logger.Info("defragmented the state file", "bytes-before", r.before, "bytes", d.state.size, "elapsed", elapsed)
		observe(d.cfg.Observe.Defragmentation, elapsed)
	}
	d.report()
	respond(r.waiters, err)
	for _, done := range queued {
		d.request(done)
	}
}

func (d *defragmenter) report() {
	if f := d.cfg.Observe.Defragmenting; f != nil {
		f(d.run != nil)
	}
}

// stop responds to all requests when the node stops. The next start deletes the file that is not current.
func (d *defragmenter) stop() {
	if r := d.run; r != nil {
		waiters := append(r.waiters, d.queued...)
		d.run, d.queued = nil, nil
		respond(waiters, ErrStopped)
	}
}

func respond(waiters []func(error), err error) {
	for _, done := range waiters {
		done(err)
	}
}

// spaceBudget is how much of the disk a copy may use.
type spaceBudget struct {
	reserve uint64 // must stay free
	ballast uint64 // may be released to make room
}

// newSpaceBudget keeps a member above the threshold of the NOSPACE alarm, towards which up to one ballast of free pages counts. If the volume is
// already below the threshold, the copy may use nearly everything, including the ballast, because the defragmentation is what frees space.
func newSpaceBudget(s *diskSpace, freePages uint64) spaceBudget {
	if s.low || s.free < s.threshold(alarmBelow) {
		return spaceBudget{reserve: defragSpareBytes, ballast: s.ballast}
	}
	return spaceBudget{reserve: defragSpareBytes + s.threshold(alarmBelow) - min(freePages, s.ballast)}
}

// check returns an error unless another need bytes may be written, and otherwise how many more may follow. It runs on a lane.
func (b spaceBudget) check(fs env.FS, need uint64) (surplus uint64, err error) {
	want := need + b.reserve
	free, err := fs.Free("")
	if err == nil && free < want && free+b.ballast >= want {
		if err = ballast.Remove(fs); err == nil {
			free, err = fs.Free("")
		}
	}
	if err == nil && free < want {
		err = fmt.Errorf("%w: %d bytes are free, and at least %d are needed", ErrDefragmentNoSpace, free, want)
	}
	return free - min(free, want), err
}
