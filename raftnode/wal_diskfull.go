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
//
// A write into deleted files waits in the same way, and so do the votes. The node keeps running, because its open files may be the last
// copy of the data, from which an operator can still save a snapshot.
type fullDisk struct {
	retry    func()      // nil while the retry is running
	since    steady.Time // the first failure
	failedAt time.Duration
	saving   bool // votes are being saved
	deleted  bool // the cause is errFilesDeleted
}

func (w *walWriter) writeWaits() bool { return w.full != nil }
func (w *walWriter) diskFull() bool   { return w.full != nil && !w.full.deleted }

func mayRetry(err error) bool {
	return errors.Is(err, env.ErrNoSpace) || errors.Is(err, errFilesDeleted)
}

// retryLater arranges the retry of a step that has failed with an error that mayRetry accepts.
func (w *walWriter) retryLater(cause error, retry func()) {
	deleted := errors.Is(cause, errFilesDeleted)
	if w.full == nil {
		w.full = &fullDisk{since: w.work.live.now()}
		if deleted {
			w.logger.Error("the data directory or the WAL was deleted: this member stores no more writes, and a restart loses its data. " +
				"Run `quorumctl snapshot save rescue.db` first, and then replace the member")
		} else {
			w.logger.Warn("disk is full: WAL writes are waiting for space")
		}
	}
	w.full.retry, w.full.failedAt, w.full.deleted = retry, w.env.Clock.Now(), deleted
	if !deleted {
		w.space.runLow()
	}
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
		case mayRetry(err): // the next advance tries again
		case err != nil:
			w.host.fail(fmt.Errorf("persist a vote during a WAL write: %w", err))
		default:
			w.host.appended(b)
			w.schedule()
		}
	})
}
