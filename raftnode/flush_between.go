package raftnode

import (
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// betweenFlushes gives a job the exclusive use of the state file that a flush has, while applying continues. work runs on lane flush. If it
// succeeds, then runs on lane apply. done runs on the loop, even if the node has stopped, and must not call betweenFlushes at once.
func (n *Node) betweenFlushes(work, then func() error, done func(error)) {
	var (
		file    stateFile
		backlog apply.Backlog
	)
	onLane := func(lane env.Lane, job func() error, next func(error)) func(error) {
		return func(err error) {
			switch {
			case err != nil:
				next(err)
			case n.stopped:
				next(ErrStopped)
			default:
				lane.Do(job, next)
			}
		}
	}
	end := func(err error) {
		n.flush.underWay = false
		if err == nil && file.size > 0 {
			n.flush.size, n.flush.inUse = file.size, file.inUse
		}
		done(err)
		n.resumeAfterFlush(backlog)
	}
	finish := onLane(n.applyLane, func() error {
		err := then()
		if s := &n.state; s.db != nil { // nil after a failed installation
			file, backlog = s.measure(0), s.machine.Backlog()
		}
		return err
	}, end)
	n.afterFlush(func() {
		n.flush.underWay = true
		// As in a flush, the jobs on lane apply come first. They may close the file.
		n.applyLane.Do(func() error { return nil }, onLane(n.flushLane, work, finish))
	})
}
