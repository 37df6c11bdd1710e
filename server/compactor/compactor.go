// Package compactor compacts the history of keys without being asked: what is older than a period, or than a number of
// revisions. It runs on every member, and acts on the leader alone.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// It is a client of its member like any other. A compaction that comes twice, or while somebody else compacts, does no harm:
// the second is refused, and whoever wanted it has what it wanted.
package compactor

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Member is the member that a Compactor runs on. Its methods are called from one goroutine.
type Member interface {
	// Leads reports whether this member is the leader.
	Leads() bool
	// Revision is the newest revision that this member has applied, or 0 while it is catching up after a start.
	Revision() int64
	// Compact gives up the history below a revision. It is no error if that is gone already.
	Compact(ctx context.Context, revision int64) error
}

// Compactor has one goroutine, Run.
type Compactor struct {
	member Member
	keep   Retention
	logger hclog.Logger
}

// New returns a compactor, which does nothing if everything is to be kept.
func New(m Member, keep Retention, logger hclog.Logger) *Compactor {
	return &Compactor{member: m, keep: keep, logger: logger}
}

// Run compacts until ctx ends.
func (c *Compactor) Run(ctx context.Context) {
	if c.keep.None() {
		return
	}
	start := time.Now()
	schedule := newSchedule(c.keep)
	schedule.tick(0, c.member.Revision())
	// Not a Ticker: after a pause of the process two of its ticks come close together, and history would seem older than it is.
	timer := time.NewTimer(schedule.interval())
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		at := schedule.tick(time.Since(start), c.member.Revision())
		if at > 0 && c.member.Leads() && c.compact(ctx, at) {
			schedule.compacted(time.Since(start), at)
		}
		timer.Reset(schedule.interval())
	}
}

func (c *Compactor) compact(ctx context.Context, revision int64) (done bool) {
	err := c.member.Compact(ctx, revision)
	switch {
	case err == nil:
		c.logger.Info("compacted the key history", "revision", revision, "kept", c.keep.String())
	case ctx.Err() == nil:
		c.logger.Warn("failed to compact the key history; will retry", "revision", revision, "error", err)
	}
	return err == nil
}
