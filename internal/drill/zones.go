package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/internal/zones"
)

// linkRoundLimit covers the detection of a broken link, and the first two waiting periods of the leader placement.
const linkRoundLimit = 45 * time.Second

var zoneOutage = Scenario{
	Name: "zone-outage", Title: "Zone outage", Short: "take down each zone in turn, and compare the result with the prediction",
	Does: "If the voters span three zones, the first round cuts only the links between the leader's zone and one other zone. Each further " +
		"round kills the members of one zone and restarts them. On a running cluster they are cut off instead, and a zone whose loss would " +
		"stop writes is skipped.",
	Proves:    "The cluster survives the loss of any one zone, as `quorumctl status` predicts, and of the link between two zones.",
	NotProved: "That each member's --zone is its real failure domain, or that clients can reach the remaining zones.",
	Marks: []string{"0 zones whose loss stops writes", "0 results that differ from the prediction", "write gap at most 3.5 s",
		"all members serve despite a broken link between two zones", "all members recover within 10 s after the fault ends"},
	Zones: true, Rounds: 4, Hold: 8 * time.Second,
	premises: []premise{effect("the affected members exited, or confirmed the rules that cut their links")},
	strike: func(ctx context.Context, r *round) error {
		leader, err := r.leader(ctx)
		if err != nil {
			return err
		}
		zone := r.outages[(r.number-1)%len(r.outages)]
		if zone == "" {
			return r.cutZoneLink(ctx, leader)
		}
		r.kind, r.maxGap = zone, electionGap
		if !r.survives(zone) {
			r.maxGap = unlimited
		}
		r.show.say("taking down zone %s; prediction: %s", zone, map[bool]string{true: "writes continue", false: "writes stop"}[r.survives(zone)])
		if err := r.fell(ctx, true, r.placement.membersIn(zone, "")...); err != nil {
			return err
		}
		r.what = "zone " + zone + " " + r.what
		if r.survives(zone) && !r.awaitWrites(ctx, r.voters(r.whom...)) {
			return r.heal(ctx)
		}
		return r.lastAndHeal(ctx)
	},
	marks: zoneMarks,
}

// planOutages chooses the rounds of zone-outage, and returns their number.
func (r *run) planOutages(ctx context.Context) (rounds int, err error) {
	if len(r.placement.predicted) > 0 { // one slow response would otherwise turn into a wrong prediction
		err := until(ctx, r.scaled(settleLimit), "a status in which all voters keep up", func() bool {
			return r.placement.complete || r.readSettings(ctx)
		})
		if err != nil {
			return 0, err
		}
	}
	predicted := r.placement.predicted
	if len(predicted) < 2 {
		return 0, errors.New("zone-outage needs members in at least two zones: see --zone of quorumkv, or --zones with --local")
	}
	unknown := r.some(r.placement.membersIn(""))
	if len(unknown) > 0 {
		r.note("The zone of %s is unknown. Such members go down with every zone, and no round cuts the link between two zones.", display.List(unknown))
	} else if len(r.votingZones()) >= 3 {
		r.outages = []string{""}
	}
	for _, z := range predicted {
		if !r.survives(z.Name) && r.protects() {
			r.note("Zone %s was not taken down, because that would stop writes.", z.Name)
		} else {
			r.outages = append(r.outages, z.Name)
		}
	}
	switch rounds = len(r.outages); {
	case rounds == 0:
		return 0, errors.New("the loss of any zone may stop writes, so there is nothing to drill: see `quorumctl doctor`")
	case !r.defaultRounds && r.options.Rounds < rounds:
		return 0, fmt.Errorf("zone-outage needs %d rounds to test these zones: omit --rounds, or raise it", rounds)
	}
	return rounds, nil
}

// survives returns the cluster's prediction for a zone. As in `status --can-stop`, a voter without a zone may be in any zone.
func (r *run) survives(zone string) bool {
	unknown := len(r.voters()) - len(r.voters(r.placement.membersIn("")...))
	return slices.ContainsFunc(r.placement.predicted, func(z zones.Zone) bool { return z.Name == zone && z.Margin >= unknown })
}

// votingZones returns the zones that have voters, the largest first.
func (r *run) votingZones() []zones.Zone {
	voting := slices.Clone(r.placement.predicted)
	slices.SortStableFunc(voting, func(a, b zones.Zone) int { return cmp.Compare(b.Voters, a.Voters) })
	return slices.DeleteFunc(voting, func(z zones.Zone) bool { return z.Voters == 0 })
}

// cutZoneLink separates two zones, which both still reach a third one. They can both serve only once a member of that zone leads.
func (r *round) cutZoneLink(ctx context.Context, leader int) error {
	near := r.placement.zones[leader]
	far := slices.DeleteFunc(r.votingZones(), func(z zones.Zone) bool { return z.Name == near })[0].Name
	one, other := r.placement.membersIn(near), r.placement.membersIn(far)
	hold := r.hold
	r.hold = r.scaled(linkRoundLimit) // awaitWrites waits for that long
	r.begin("cut off from zone "+far, one...)
	r.whom = nil
	if err := r.links(ctx, one, other, fault.Link{In: true, Out: true, Drop: 1}); err != nil {
		return err
	}
	if r.awaitWrites(ctx, r.voters()) {
		r.note("Without the link between %s and %s, all voters accepted writes again after %s, with %s as the leader.",
			near, far, display.Delay(r.rec.Now()-r.struckAt), r.name(r.leads(-1)))
	} else if ctx.Err() == nil {
		r.note("Without the link between %s and %s, leadership did not move to a third zone. A voter that has recently lost leadership, "+
			"also in a drill, waits for up to 30 minutes.", near, far)
		return r.heal(ctx)
	}
	r.hold = hold
	return r.lastAndHeal(ctx)
}

// awaitWrites reports whether each of the members acknowledges a write that began during the fault.
func (r *round) awaitWrites(ctx context.Context, members []int) bool {
	waiting := r.some(members)
	err := r.awaitDuringFault(ctx, "writes", func() bool {
		r.rec.Edit(func(h *history.History) {
			for _, op := range slices.Backward(h.Ops) { // in the order of their ends
				if op.End < r.struckAt {
					break
				}
				if op.Begin >= r.struckAt && op.Outcome == history.OK && op.Kind.Writes() {
					waiting = slices.DeleteFunc(waiting, func(name string) bool { return name == op.Member })
				}
			}
		})
		return len(waiting) == 0
	})
	return err == nil
}

func zoneMarks(m *measured) (marks []report.Mark) {
	wrote := func(s struck, members ...int) bool {
		return m.count(s, members, func(o *history.Op) bool { return o.Outcome == history.OK && o.Kind.Writes() }) > 0
	}
	var fatal, mispredicted []string
	var gap time.Duration
	for _, z := range m.placement.predicted {
		survived, differs := m.survives(z.Name), false // a zone that was skipped is judged by its prediction
		for _, s := range m.rounds {
			if s.kind != z.Name {
				continue
			}
			if survived = wrote(s, m.others(s.whom...)...); survived {
				gap = max(gap, m.gap(m.others(s.whom...), s.begin, m.end(s)))
			}
			differs = differs || survived != m.survives(z.Name)
		}
		if !survived {
			fatal = append(fatal, z.Name)
		}
		if differs {
			mispredicted = append(mispredicted, z.Name)
		}
	}
	for _, s := range m.rounds {
		if s.kind == "" {
			idle := slices.DeleteFunc(m.voters(), func(i int) bool { return wrote(s, i) })
			marks = append(marks, noneOf(fmt.Sprintf("voters without a write while two zones were separated (round %d)", s.number), m.some(idle),
				"Leadership has to move to a voter that reaches both zones."))
		}
	}
	return append(marks,
		noneOf("zones whose outage differed from the prediction", mispredicted, "Operators rely on the prediction of `quorumctl status`."),
		noneOf("zones whose loss stops writes", fatal, "Each zone must have fewer than half of the voters."),
		m.atMost("write gap of the other zones", gap, m.scaled(electionGap), "At most an election is needed."),
		m.atMost("until all members serve again", m.slowestHeal(), m.scaled(10*time.Second), "The members have to start and catch up."))
}

// noneOf is like none, and names what it counts.
func noneOf(name string, found []string, why string) report.Mark {
	mark := none(name, len(found), why)
	if len(found) > 0 {
		mark.Value += " (" + strings.Join(found, ", ") + ")"
	}
	return mark
}
