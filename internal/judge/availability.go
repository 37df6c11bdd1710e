package judge

// Availability says whether a cluster serves clients. It needs only each witness's status and read, and so no permission to see a report.
type Availability int

const (
	// Unconfirmed: a majority runs, but no member has completed a read. An election may be in progress.
	Unconfirmed Availability = iota
	// Available: a member has completed a linearizable read.
	Available
	// QuorumLost: too few members run.
	QuorumLost
)

// Serving returns the witnesses that have completed a linearizable read.
func (r Result) Serving() []Witness {
	return those(r.Witnesses, func(w Witness) bool { return w.Condition() == Serving })
}

// Availability judges a cluster of the given size. The witnesses must be all members that run, which only a caller on their machine can know.
func (r Result) Availability(members int) Availability {
	switch {
	case len(r.Serving()) > 0:
		return Available
	case len(r.Witnesses) <= members/2:
		return QuorumLost
	}
	return Unconfirmed
}
