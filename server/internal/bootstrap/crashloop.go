package bootstrap

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// replayAftermath is how long a replay can still crash a member that is ready: the flush and the removal of compacted rows come later.
const replayAftermath = time.Minute

const crashLoopWarning = "possible crash loop: at least two consecutive starts crashed or were killed during the replay of the WAL, " +
	"or within a minute after it. Look for the OOM killer, a stack trace or a liveness probe. Keep the data directory. If all members crash, " +
	"stop the client that caused it, and raise their memory limit. The last resort, which loses writes, is quorumctl recover " +
	"--stop-before-index. See docs/disaster-recovery.md#end-a-crash-loop"

// Replay detects a crash loop. A killed process logs nothing, and the member's other files do not tell a crash from a stop, so a restart
// keeps a marker file until it has survived the replay.
//
// The markers only decide about a warning, and must not hinder a start. They are empty and never synced, which suffices for the crash of
// a process, and all errors are ignored. The zero value does nothing.
type Replay struct {
	files env.FS
	own   string // the marker that this start has created, if any
}

// BeginReplay warns if earlier starts have died, and records this start. It runs before the state is loaded, which can crash too.
func BeginReplay(files env.FS, logger hclog.Logger) Replay {
	names, _ := files.List("")
	if !slices.Contains(names, datadir.Identity) {
		return Replay{} // a new member, whose directory must not look used
	}
	r := Replay{files: files, own: datadir.Replay1}
	switch {
	case slices.Contains(names, datadir.Replay2):
		logger.Warn(crashLoopWarning)
		return Replay{files: files}
	case slices.Contains(names, datadir.Replay1):
		r.own = datadir.Replay2
	}
	if f, err := files.Create(r.own, 0); err == nil {
		_ = f.Close()
	}
	return r
}

// Watch resets the count of crashes once the member has been ready for replayAftermath, unless ctx ends first.
func (r Replay) Watch(ctx context.Context, ready <-chan struct{}) {
	select {
	case <-ready:
	case <-ctx.Done():
		return
	}
	select {
	case <-time.After(replayAftermath):
		r.reset()
	case <-ctx.Done():
	}
}

// End records that the member stops without a crash. A start that never became ready proves nothing, and leaves the count as it was.
func (r Replay) End(ready <-chan struct{}) {
	select {
	case <-ready:
		r.reset()
	default:
		if r.own != "" {
			_ = r.files.Remove(r.own)
		}
	}
}

func (r Replay) reset() {
	if r.files != nil {
		_ = r.files.Remove(datadir.Replay2)
		_ = r.files.Remove(datadir.Replay1)
	}
}
