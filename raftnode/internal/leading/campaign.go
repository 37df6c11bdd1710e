package leading

import "time"

const (
	// abstainElections is for how long a member does not campaign after it has resigned. It has the longest log, and would win.
	abstainElections = 3
	// maxVoteElections limits for how long a candidate waits for slow disks to save their votes.
	maxVoteElections = 4
)

// Campaign is the state of a member that has no leader.
type Campaign struct {
	Election, Tick time.Duration

	Candidate bool
	TermAge   time.Duration
	// LateVote is set if a vote has arrived after the member had given up an earlier campaign.
	LateVote bool

	WALAge                    time.Duration // of the unfinished WAL job, or 0
	LastWrite, SinceLastWrite time.Duration // the duration of the last finished WAL job, and the time since its end

	Resigned         bool
	SinceResignation time.Duration
}

// Abstains reports whether the member must not start another campaign now. On slow disks, an election timeout must not include the time
// that saving the votes takes, or no election would ever finish.
func (c Campaign) Abstains() bool {
	longestVote := maxVoteElections * c.Election
	// A member with a stalled disk would win as soon as it could save its vote.
	writes := c.WALAge >= c.Tick
	// A candidate expects the voters to be as slow as its own disk, unless a late vote has shown that they are slower.
	awaitsEquallySlowVoters := c.Candidate && c.SinceLastWrite < min(c.LastWrite, longestVote)
	awaitsSlowerVoters := c.Candidate && c.LateVote && c.TermAge < longestVote
	justResigned := c.Resigned && c.SinceResignation < abstainElections*c.Election
	return writes || awaitsEquallySlowVoters || awaitsSlowerVoters || justResigned
}
