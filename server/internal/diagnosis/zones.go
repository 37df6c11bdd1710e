package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/tolerance"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/internal/zones"
)

// lastingMisplacement is longer than a manual transfer is respected, and longer than all waiting periods of the placement but the last.
const lastingMisplacement = 15 * time.Minute

// withoutZone names the reachable voters that have no zone. Any of them may share a zone with other voters.
func (c *Cluster) withoutZone() (names []string) {
	for _, m := range c.Members {
		if m.Votes && m.Answers && m.Zone == "" {
			names = append(names, m.Name)
		}
	}
	return names
}

// zoneSummary returns the part of the verdict about zones, with a leading space, or "".
func (c *Cluster) zoneSummary() string {
	all := tolerance.Zones(c.Status())
	if len(all) == 0 {
		return ""
	}
	counts := []string{fmt.Sprintf("%s (%s)", all[0].Name, display.Count(all[0].Voters, "voter"))}
	for _, z := range all[1:] {
		counts = append(counts, fmt.Sprintf("%s (%d)", z.Name, z.Voters))
	}
	outcome := "The cluster survives the loss of any one zone."
	if names := c.withoutZone(); len(names) > 0 {
		outcome = display.List(names) + display.Plural(len(names), " has", " have") + " no zone, so the effect of a zone outage is unknown."
	} else if fatal := fatalZones(all); fatal != "" {
		outcome = "Losing " + fatal + " would lose quorum."
	}
	return " Zones: " + strings.Join(counts, ", ") + ". " + outcome
}

// fatalZones names the zones whose loss would lose quorum.
func fatalZones(all []zones.Zone) string {
	var names []string
	for _, z := range all {
		if z.Margin < 0 && z.Voters > 0 {
			names = append(names, z.Name)
		}
	}
	return strings.Join(names, " or ")
}

// zoneLayout judges where the voters are, whatever their state. Voters that are all in one zone are taken to be a deliberate choice.
func zoneLayout(c *Cluster) []finding {
	ideal := &uiapi.ClusterStatus{}
	for i, m := range c.Members {
		ideal.Members = append(ideal.Members, uiapi.Member{ID: m.ID, Zone: m.Zone, Votes: m.Votes, Leads: i == 0, Answers: true, KeepsUp: true})
	}
	layout := slices.DeleteFunc(tolerance.Zones(ideal), func(z zones.Zone) bool { return z.Voters == 0 })
	if names := c.withoutZone(); len(names) > 0 && len(layout) > 0 {
		return []finding{newFinding(false, "zone-missing", "", "Some voters have a zone, but not "+display.List(names)+".",
			"Set --zone on all members, and restart the changed ones one at a time.")}
	}
	fatal := fatalZones(layout)
	if fatal == "" || len(layout) < 2 || slices.ContainsFunc(c.Members, func(m Member) bool { return m.Votes && !m.Answers }) {
		return nil
	}
	return []finding{newFinding(false, "zone-quorum", "", "The voters span several zones, but losing "+fatal+" would lose quorum.",
		"Place fewer than half of the voters in each zone, which needs three zones.")}
}

// zoneNames finds probable typing errors, which no member can detect alone.
func zoneNames(c *Cluster) (found []finding) {
	known := map[string]bool{}
	var listed []string
	for _, m := range c.Members {
		if !m.Answers && m.Zone == "" {
			return nil // it may be in any zone
		}
		known[m.Zone] = true
		priorities, _ := zones.ParsePriorities(m.vitals().GetSettings()["leader-priority"]) // that member has validated it
		listed = append(listed, priorities.Zones()...)
	}
	add := func(problem string) {
		found = append(found, newFinding(false, "zone-name", "", problem, "Check the spelling of --zone and --leader-priority on all members."))
	}
	names := slices.Sorted(maps.Keys(known))
	for i, name := range names {
		if j := slices.IndexFunc(names[:i], func(other string) bool { return strings.EqualFold(name, other) }); j >= 0 {
			add(names[j] + " and " + name + " count as two zones, although they differ only in case.")
		}
	}
	slices.Sort(listed)
	if unused := slices.DeleteFunc(slices.Compact(listed), func(zone string) bool { return known[zone] }); len(unused) > 0 {
		add("--leader-priority names " + display.List(unused) + ", but no member has such a zone.")
	}
	return found
}

func misplacedLeader(c *Cluster) []finding {
	leader := c.leader()
	p := leader.vitals().GetPreferredVoter()
	if time.Duration(p.GetSeconds())*time.Second < lastingMisplacement {
		return nil
	}
	return []finding{newFinding(false, "leader-placement", "",
		fmt.Sprintf("%s has a higher priority than the leader %s, but does not lead, because %s.", c.nameOf(p.Member), leader.Name, p.Reason),
		"Remove the cause, or change --leader-priority.")}
}
