package conditions

import (
	"errors"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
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
		appliesTo: func(p plan) bool { return p.quorumNeeds(lacksSpace) },
		explains:  func(err error) bool { return errors.Is(err, rpctypes.ErrNoSpace) },
	},
	{
		reason:    "requests time out while the quorum needs a link that can be dialed in one direction only (docs/compatibility.md)",
		appliesTo: func(p plan) bool { return p.quorumNeeds(blocksDials) },
		explains:  transient,
	},
	{
		// On a fast link, this load makes the leader send 127 kbit/s to each follower, and etcd's leader 113 kbit/s.
		reason: "leaders do not last when all links have 100 kbit/s and the values alone need 64 kbit/s (docs/failover.md)",
		appliesTo: func(p plan) bool {
			return p.ValueBytes == 2000 && slices.ContainsFunc(p.Steps, narrowsAllLinks)
		},
		explains: func(err error) bool { return transient(err) || errors.Is(err, rpctypes.ErrLeaseNotFound) },
	},
	{
		// Followers resend their pending writes together, in packets that such a link drops. Seed 4288349697 shows it.
		reason:    "writes time out when all links have a path MTU below the required 1,280 bytes (docs/production.md)",
		appliesTo: func(p plan) bool { return slices.ContainsFunc(p.Steps, lowersMTUOfAllLinks) },
		explains:  transient,
	},
}

func lacksSpace(s testbed.Step) bool {
	return s.Fault == testbed.LowDisk && s.Strength < 2*testbed.BallastMiB && s.Lasts()
}

func blocksDials(s testbed.Step) bool {
	return slices.Contains([]*testbed.Fault{testbed.BlockedDial, testbed.BlockedDials, testbed.BlockedPeerPort}, s.Fault) && s.Lasts()
}

func lowersMTUOfAllLinks(s testbed.Step) bool {
	holes := []*testbed.Fault{testbed.MTUHole, testbed.InboundMTU, testbed.OutboundMTU}
	return slices.Contains(holes, s.Fault) && s.On == testbed.All && s.Lasts()
}

func narrowsAllLinks(s testbed.Step) bool {
	s.At = 0
	return s == testbed.Step{Fault: testbed.NarrowInbound, Strength: 100, On: testbed.All}
}

// quorumNeeds reports whether the plan has a selected step, and no member reaches a majority if it avoids those steps and all
// lasting outages.
func (p plan) quorumNeeds(selected func(testbed.Step) bool) bool {
	avoided := slices.DeleteFunc(slices.Clone(p.Steps), func(s testbed.Step) bool {
		lastingOutage := s.Fault.Is(testbed.Outage) && s.Lasts()
		return !selected(s) && !lastingOutage
	})
	for leader := range p.Members {
		reached := 0
		for member := range p.Members {
			if member == leader || !slices.ContainsFunc(avoided, func(s testbed.Step) bool { return p.separates(s, leader, member) }) {
				reached++
			}
		}
		if reached > p.Members/2 {
			return false
		}
	}
	return slices.ContainsFunc(p.Steps, selected)
}

// separates reports whether a step affects the replication between two members.
func (p plan) separates(s testbed.Step, a, b int) bool {
	switch {
	case s.Fault.Affects == testbed.OneLink:
		affects := func(from, to int) bool { return s.On.Has(from) && s.Peers(from, p.Members).Has(to) }
		return affects(a, b) || affects(b, a)
	case s.Fault == testbed.Star:
		return s.On&^testbed.Only(a, b) != 0 // a third member is a hub
	}
	return s.On.Has(a) || s.On.Has(b)
}

func TestStoredPlansAreNotExcused(t *testing.T) {
	for _, c := range faultsSuite.CheckPlans(t) {
		for _, d := range knownDifferences {
			if d.appliesTo(c.Plan) {
				t.Errorf("%s is excused: %s", c.Name, d.reason)
			}
		}
	}
}
