// Package timeouts defines the timeouts that several packages share. A timeout that depends on another is derived from it here, or the
// package's test checks their relation.
package timeouts

import "time"

// PingInterval is the time between two pings to a peer. Their responses carry the reports about links and speed.
const PingInterval = time.Second

// Unit returns the time in which a member learns of a change on a peer: the election timeout, but at least the interval of the pings.
func Unit(election time.Duration) time.Duration { return max(election, PingInterval) }

// Multiples of the [Unit].
const (
	// ReportUnits is for how long a response to a ping counts.
	ReportUnits = 3
	// LinkUnits is the time from a change of a link until a third member's copy of the reports shows it.
	LinkUnits = ReportUnits + 1
)

// Multiples of the election timeout.
const (
	// BehindElections is for how long a member has to make no progress before its clients are better off elsewhere.
	BehindElections = 2
	// DetectionElections is the time within which a member notices that it is cut off.
	DetectionElections = BehindElections + 1
	// WriteElections is the time within which a healthy quorum accepts a write; see guarantee L1.
	WriteElections = 10
)

// Request returns the time after which a proposal or a linearizable read fails. The formula is etcd's.
func Request(election time.Duration) time.Duration { return 5*time.Second + 2*election }
