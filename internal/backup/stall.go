package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
)

// A member can respond to pings and reads while its streams have stalled. Such a stall ends the session, and with it the heartbeats that
// keep a spare waiting.

const (
	// stallLimit is how long a watch may withhold a revision that its member has.
	stallLimit = time.Minute
	// maxDoublings bounds the growth of a timeout.
	maxDoublings = 4
)

// ErrStalled means that a member's watch or snapshot makes no progress.
var ErrStalled = snapfile.ErrSilent

func stalled(limit time.Duration, awaited string) error {
	return fmt.Errorf("%w for %v while the backup waited for %s", ErrStalled, limit, awaited)
}

// doubled doubles a timeout for each failure, so that a member or a network that is only slow succeeds eventually.
func doubled(limit time.Duration, failures int64) time.Duration {
	return limit << min(failures, maxDoublings)
}

func (r *run) watchLimit() time.Duration { return doubled(stallLimit, r.stalls.Load()) }

// within returns the result of receive, unless that takes longer than limit. cancel must interrupt receive.
func within[T any](limit time.Duration, cancel func(), awaited string, receive func() (T, error)) (T, error) {
	late := time.AfterFunc(limit, cancel)
	result, err := receive()
	if !late.Stop() {
		err = stalled(limit, awaited)
	}
	return result, err
}

// startWatch watches the source from a revision on. cancel must end ctx.
func startWatch(ctx context.Context, cancel func(), src Source, from int64) (source.Next, error) {
	return within(CallTimeout, cancel, "the start of the watch", func() (source.Next, error) { return src.Follow(ctx, from, false) })
}

// detectStall fails when the keeper has waited too long for a revision that the poller has seen. It counts its own checks instead of
// reading the clock, so that a suspended process does not blame the member.
func (k *keeper) detectStall(ctx context.Context) error {
	var previous int64
	for waited := time.Duration(0); waited < k.watchLimit(); {
		if err := sleep(ctx, markInterval); err != nil {
			return err
		}
		awaited := k.awaited.Load()
		if isOwed := awaited != 0 && awaited <= k.newest.Load(); isOwed && awaited == previous {
			waited += markInterval
		} else {
			previous, waited = awaited, 0
		}
	}
	return stalled(k.watchLimit(), fmt.Sprint("revision ", previous))
}
