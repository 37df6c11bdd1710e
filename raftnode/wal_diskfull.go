package raftnode

import (
	"errors"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
)

// fullDisk is a write that waits for disk space. It keeps the WAL, and is retried every spaceInterval. The node drops the leader's entries
// meanwhile (receiveRaft), so the queue does not grow.
//
// Votes must not wait, or a cluster that needs this node's vote would have no leader. The hard state is overwritten in place and needs no
// space, so votes overtake the write. [consensus.Core.Votes] says why that is safe.
type fullDisk struct {
	retry    func()      // nil while the retry is running
	since    steady.Time // the first failure
	failedAt time.Duration
	saving   bool // votes are being saved
}

func (w *walWriter) diskFull() bool { return w.full != nil }

// waitForSpace arranges the retry of a step that has failed with env.ErrNoSpace.
func (w *walWriter) waitForSpace(retry func()) {
	if w.full == nil {
		w.logger.Warn("disk is full: WAL writes are waiting for space")
		w.full = &fullDisk{since: w.work.live.now()}
	}
	w.full.retry, w.full.failedAt = retry, w.env.Clock.Now()
	w.space.runLow()
}

// retryIfDue repeats the step that waits for space.
func (w *walWriter) retryIfDue(now time.Duration) {
	if f := w.full; f != nil && f.retry != nil && !w.work.wal.Busy() && now-f.failedAt >= spaceInterval {
		retry := f.retry
		f.retry = nil
		retry()
	}
}

// sendVotes saves and sends the votes that are queued behind a write that waits for space.
func (w *walWriter) sendVotes() {
	f := w.full
	if f == nil || f.saving || w.work.wal.Busy() {
		return
	}
	b := w.core.Votes()
	if b == nil {
		return
	}
	f.saving = true
	w.run(func() error { return w.files.write(b, nil) }, func(err error) {
		f.saving = false
		switch {
		case errors.Is(err, env.ErrNoSpace): // the next advance tries again
		case err != nil:
			w.host.fail(fmt.Errorf("persist a vote during a WAL write: %w", err))
		default:
			w.host.appended(b)
			w.schedule()
		}
	})
}
