package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/hints"
	"github.com/quorumkv/quorumkv/internal/tolerance"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// quorum is the availability of the voters, as far as the reporting member can tell.
type quorum struct {
	voters    int
	reachable int // voters
	surplus   int // voters that keep up, beyond a majority
	spare     int // voters that may fail, which also depends on the links
	lost      bool
	leader    bool
}

func (c *Cluster) quorum() (q quorum) {
	ledElsewhere := false
	for _, m := range c.Members {
		if m.Votes {
			q.voters++
		}
		if m.Votes && m.Answers {
			q.reachable++
		}
		if m.Votes && c.keepsUp(m) {
			q.surplus++
		}
		q.leader = q.leader || m.Leads
		// Another member that is the leader has a quorum, whichever members this one reaches.
		ledElsewhere = ledElsewhere || m.Leads && m.Answers && m.Name != c.Self
	}
	q.surplus -= q.voters/2 + 1
	q.spare = tolerance.Margin(c.Status())
	q.lost = q.reachable <= q.voters/2 && !ledElsewhere
	return q
}

func unreachableMembers(c *Cluster) (found []finding) {
	var names, located, observers []string
	voter := false
	for _, m := range c.Members {
		switch {
		case c.cutFromLeader(m), slices.ContainsFunc(c.Members, func(peer Member) bool { return c.blocked(peer, m) }): // see brokenLinks
		case m.ReachesLeader:
			found = append(found, newFinding(false, "partition", m.Name, "is reachable from the leader, but not from "+c.Self+":",
				"check the network between the two members"))
		case !m.Answers:
			names, voter = append(names, m.Name), voter || m.Votes
			if m.Observer {
				observers = append(observers, m.Name)
			}
			if m.Address != "" && m.Address != m.Name {
				m.Name += " (" + m.Address + ")"
			}
			located = append(located, m.Name)
		}
	}
	if len(names) == 0 {
		return found
	}
	q, their := c.quorum(), display.Plural(len(names), "its", "their")
	rule, problem := "member-down", display.List(names)+display.Plural(len(names), " is", " are")+" unreachable."
	remedy := fmt.Sprintf("If %s data is permanently lost, remove %s with `quorumctl member remove --dead`, and add a new member.",
		their, display.List(names))
	if len(observers) > 0 {
		remedy += " First make sure that a second site has not failed over to " + display.List(observers) + ": removing an observer also " +
			"removes the fence that would stop this cluster."
	}
	if q.lost {
		rule, remedy = "quorum-lost", "If only "+c.Self+"'s side is cut off, the other members may still be serving: check them directly."
	}
	next := fmt.Sprintf("Start %s, or check %s network. %s", display.List(located), their, remedy)
	if c.anyReports(peerpb.Problem_DRILL) {
		next = fmt.Sprintf("Injected faults may be the cause. %s Otherwise start %s.", endInjectedFaults, display.List(located))
	}
	if c.anyReports(peerpb.Problem_OLD_PEER) {
		next = "Members that run " + transport.OldRelease + " are refused. " + transport.UpgradeStep
	}
	return append([]finding{newFinding(voter && q.spare <= 0, rule, "", problem, next)}, found...)
}

func noLeader(c *Cluster) []finding {
	if q := c.quorum(); q.leader || q.lost {
		return nil
	}
	return []finding{newFinding(true, "no-leader", "", c.Self+" knows no leader.", "If this lasts for more than a few seconds, check the "+
		"network and the server logs: "+hints.Majority+".")}
}

func twoVoters(c *Cluster) []finding {
	if c.quorum().voters != 2 {
		return nil
	}
	return []finding{newFinding(false, "two-voters", "", "The cluster has two voters, so it loses quorum if either of them fails.",
		"Add a third voter.")}
}

func sharedClientURLs(c *Cluster) (found []finding) {
	names := map[string][]string{}
	for _, m := range c.Members {
		names[m.Address] = append(names[m.Address], m.Name)
	}
	for _, url := range slices.Sorted(maps.Keys(names)) {
		if url != "" && len(names[url]) > 1 {
			found = append(found, newFinding(false, "client-url", "",
				display.List(names[url])+" advertise the same client URL "+url+", so commands with --cluster do not reach each of them.",
				"Put each member's own address into its --advertise-client-urls, and restart the members one at a time."))
		}
	}
	return found
}

func alarms(c *Cluster) (found []finding) {
	for _, a := range c.Alarms {
		rule := "corruption"
		if a.Type == pb.AlarmType_NOSPACE {
			rule = "disk-full"
		}
		found = append(found, newFinding(true, rule, c.nameOf(a.Member), "Alarm "+a.Type.String()+":", hints.Alarm(a.Type)))
	}
	return found
}

// differences finds settings and versions that are not the same on all members. A member that does not report one is left out.
func differences(c *Cluster) (found []finding) {
	differ := func(value func(Member) string) string {
		members := map[string][]string{}
		for _, m := range c.Members {
			if v := value(m); v != "" {
				members[v] = append(members[v], m.Name)
			}
		}
		if len(members) < 2 {
			return ""
		}
		var groups []string
		for _, v := range slices.Sorted(maps.Keys(members)) {
			groups = append(groups, v+" on "+display.List(members[v]))
		}
		return strings.Join(groups, "; ") + "."
	}
	names := map[string]string{}
	for _, m := range c.Members {
		maps.Copy(names, m.vitals().GetSettings())
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if how := differ(func(m Member) string { return m.vitals().GetSettings()[name] }); how != "" {
			found = append(found, newFinding(false, "settings", "", "--"+name+" differs between members: "+how,
				"Set the same value on all members, and restart the changed ones one at a time."))
		}
	}
	if how := differ(func(m Member) string { return m.Version }); how != "" {
		found = append(found, newFinding(false, "versions", "", "Members run different versions: "+how, "Finish the rolling upgrade."))
	}
	return found
}
