package work

import "time"

// Comparison has the ages of the unfinished work of a follower and its leader.
type Comparison struct {
	WAL, WALLimit     time.Duration
	Apply, ApplyLimit time.Duration
	// WALHangs is set if the WAL is stalled, and not just as slow as before.
	WALHangs bool
	// Sealing is set if the WAL's job is a seal, which each member writes at its own time.
	Sealing bool

	// LeaderReports is false if the leader is unknown or silent. The remaining fields are zero then.
	LeaderReports           bool
	LeaderWAL, LeaderOldest time.Duration
	// LeaderAhead is set if the leader has applied an entry that the follower has not both stored and applied.
	LeaderAhead bool
}

// LateAlone reports whether the follower's WAL or applies are far overdue, while the leader is much faster.
func (c Comparison) LateAlone() bool {
	// The leader may have written its own seal just before all disks became slow. Only a later write shows that it is faster.
	leaderUntested := c.Sealing && c.LeaderReports && !c.LeaderAhead
	walLate := c.WALHangs && c.WAL >= max(c.WALLimit, FasterFactor*c.LeaderWAL)
	// A large apply occupies all members, so it counts only beside a leader that reports its own.
	applyLate := c.LeaderReports && c.Apply >= max(c.ApplyLimit, FasterFactor*c.LeaderOldest)
	return !leaderUntested && (walLate || applyLate)
}
