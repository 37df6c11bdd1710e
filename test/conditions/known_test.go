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
		appliesTo: quorumNeedsLowDisk,
		explains:  func(err error) bool { return errors.Is(err, rpctypes.ErrNoSpace) },
	},
}

func quorumNeedsLowDisk(p plan) bool {
	low := func(f fault) bool { return f.faultKind == lowDisk && f.strength < 2*ballastMiB }
	return slices.ContainsFunc(p.faults, low) && !p.hasQuorumWithout(func(f fault) bool { return low(f) || f.lastingOutage() })
}

func (f fault) lastingOutage() bool { return f.outage && f.duration == 0 }

// hasQuorumWithout reports whether a majority of the members has none of the selected faults.
func (p plan) hasQuorumWithout(selected func(fault) bool) bool {
	unaffected := 0
	for r := range role(p.members) {
		if !slices.ContainsFunc(p.faults, func(f fault) bool { return f.target.includes(r) && selected(f) }) {
			unaffected++
		}
	}
	return unaffected > p.members/2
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
