package conditions

import (
	"errors"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// A knownDifference excuses certain errors in certain plans. Those plans still run, and fail on other errors, on a member's exit and
// without a recovery.
type knownDifference struct {
	reason    string
	appliesTo func(plan) bool
	explains  func(error) bool
}

var knownDifferences = []knownDifference{
	{
		reason:    "puts are rejected while the quorum needs a member with less free space than twice the ballast (docs/troubleshooting.md)",
		appliesTo: func(p plan) bool { return p.quorumNeeds(fault.lacksSpace) },
		explains:  func(err error) bool { return errors.Is(err, rpctypes.ErrNoSpace) },
	},
	{
		reason:    "requests time out while the quorum needs a link that can be dialed in one direction only (docs/compatibility.md)",
		appliesTo: func(p plan) bool { return p.quorumNeeds(fault.blocksDials) },
		explains:  transient,
	},
	{
		// Fault seed 1027. On a fast link, this load makes the leader send 127 kbit/s to each follower, and etcd's leader 113 kbit/s.
		reason: "leaders do not last when all links have 100 kbit/s and the values alone need 64 kbit/s (docs/failover.md)",
		appliesTo: func(p plan) bool {
			return p.valueBytes == 2000 && slices.Contains(p.faults, fault{faultKind: narrowLinks, strength: 100, target: everyMember})
		},
		explains: func(err error) bool { return transient(err) || errors.Is(err, rpctypes.ErrLeaseNotFound) },
	},
}

func (f fault) lacksSpace() bool { return f.faultKind == lowDisk && f.strength < 2*ballastMiB }

func (f fault) blocksDials() bool {
	return (f.faultKind == oneWayDial || f.faultKind == closedPort) && f.duration == 0
}

// quorumNeeds reports whether the plan has a selected fault, and no member reaches a majority if it avoids those faults and all
// lasting outages.
func (p plan) quorumNeeds(selected func(fault) bool) bool {
	for leader := range role(p.members) {
		reached := 0
		for r := range role(p.members) {
			avoided := func(f fault) bool { return (selected(f) || f.outage && f.duration == 0) && p.separates(f, leader, r) }
			if r == leader || !slices.ContainsFunc(p.faults, avoided) {
				reached++
			}
		}
		if reached > p.members/2 {
			return false
		}
	}
	return slices.ContainsFunc(p.faults, selected)
}

// separates reports whether a fault affects the replication between two members.
func (p plan) separates(f fault, a, b role) bool {
	switch {
	case f.oneLink:
		return f.target.includes(a) && p.next(a) == b || f.target.includes(b) && p.next(b) == a
	case f.faultKind == star:
		return f.target != a && f.target != b
	}
	return f.target.includes(a) || f.target.includes(b)
}

func TestNamedFaultSeedsAreNotExcused(t *testing.T) {
	for seed := range namedFaultSeeds {
		for _, d := range knownDifferences {
			if d.appliesTo(drawPlan(seed)) {
				t.Errorf("seed %d is excused: %s", seed, d.reason)
			}
		}
	}
}
