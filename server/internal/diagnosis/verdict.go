package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/hints"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Verdict summarizes the findings by their effect on clients. The cluster is healthy only if every member keeps up and there are no findings.
func Verdict(c *Cluster) uiapi.Health {
	q, findings := c.quorum(), Findings(c)
	delay := c.delay()
	v := uiapi.Health{State: uiapi.Attention, Tasks: []uiapi.Task{}, QuorumLost: q.lost}
	v.Meaning = cmp.Or(delay, "Requests are being served.") + " " + q.margin()
	for _, f := range findings {
		v.Tasks = append(v.Tasks, uiapi.Task{Who: f.Member, What: f.Problem, Do: f.Next, Link: f.Link})
	}
	var silent, ill, behind []string
	stalled := 0
	for _, m := range c.Members {
		if !m.Answers {
			silent = append(silent, m.Name)
		} else if slices.ContainsFunc(findings, func(f finding) bool { return f.Member == m.Name }) {
			ill = append(ill, m.Name)
		} else if !c.keepsUp(m) {
			behind = append(behind, m.Name)
		}
		if m.Answers && m.Votes && m.diskHangs() {
			stalled++
		}
	}
	stalledQuorum := q.surplus < 0 && q.surplus+stalled >= 0
	// A member with a hung disk cannot reach a restarted peer, which another leader may be using.
	servedElsewhere := delay == "" && c.leader().Name != c.Self
	unreachable := display.List(silent) + display.Plural(len(silent), " is", " are") + " unreachable"
	switch {
	case q.lost:
		v.State, v.Headline = uiapi.Down, "Quorum lost: "+unreachable
		v.Meaning = c.Self + " accepts no writes and serves at most serializable reads, which may be stale: " + hints.Majority + "."
	case !q.leader:
		v.State, v.Headline = uiapi.Down, "The cluster has no leader"
		v.Meaning = "Writes wait until a quorum of voters has elected one, which normally takes a second or two."
	case c.leader().Account.GetNoSpace(), slices.ContainsFunc(findings, func(f finding) bool { return f.Rule == "disk-full" }):
		v.State, v.Headline = uiapi.Down, "Out of space: writes that need more space are rejected"
		v.Meaning = "Reads, deletes and compactions work."
	case c.anyReports(peerpb.Problem_QUOTA):
		v.State, v.Headline = uiapi.Down, "Quota reached: writes that do not fit are rejected"
		v.Meaning = "Reads, deletes and compactions work."
	case stalledQuorum && !servedElsewhere, c.leader().Account.GetObstacle() == peerpb.Obstacle_DISK_STALLED:
		v.State, v.Headline = uiapi.Down, "Disk stalled: writes are blocked"
		v.Meaning = "The leader, or a voter that its quorum needs, cannot write to its disk."
	case c.leader().Account.GetObstacle() == peerpb.Obstacle_NOT_COMMITTING:
		v.State, v.Headline = uiapi.Down, "The leader cannot commit: writes are blocked"
		v.Meaning = "Too few voters store the leader's entries to form a quorum."
	case len(silent) > 0:
		v.Headline = unreachable
	case len(c.Alarms) > 0:
		v.Headline = "An alarm is active"
	case len(ill) > 0:
		v.Headline = fmt.Sprintf("%s %s attention", display.List(ill), display.Plural(len(ill), "needs", "need"))
	case len(findings) > 0:
		v.Headline = "The cluster needs attention"
	case len(behind) > 0: // too briefly for a finding
		v.Headline = display.List(behind) + display.Plural(len(behind), " is", " are") + " catching up"
	case q.spare < q.surplus:
		v.Headline = "A link is not known to work"
	case len(c.Members) == 1:
		v.State, v.Headline, v.Meaning = uiapi.Well, "The cluster is healthy", "It has one member, so it is unavailable whenever that member is down."
	default:
		v.State, v.Headline = uiapi.Well, "The cluster is healthy"
		v.Meaning = fmt.Sprintf("All %d members are reachable. %s", len(c.Members), q.margin())
	}
	v.Delayed = v.State == uiapi.Attention && delay != ""
	if v.State != uiapi.Down {
		v.Meaning += c.zoneSummary()
	}
	if c.anyReports(peerpb.Problem_DRILL) {
		v.Meaning += " A drill or a cut has injected faults, which expire automatically; `quorumkv cluster heal` ends a cut at once."
	}
	return v
}

// delay returns the reason to doubt that the cluster completes writes, or "".
func (c *Cluster) delay() string {
	switch leader := c.leader(); {
	case !leader.Answers:
		return "The leader does not respond, so writes may wait for an election."
	case leader.cannotWrite(), leader.Account.GetObstacle().Stuck():
		return "The leader does not finish its own work, so writes may wait for another leader."
	case !c.commits():
		return "Too few voters are known to keep up with the leader, so writes may be delayed."
	}
	return ""
}

func (q quorum) margin() string {
	switch {
	case q.voters == 1:
		return "There is one voter, and writes stop if it fails."
	case q.reachable <= q.voters/2:
		return "Unless the leader reaches more voters, quorum is lost."
	case q.spare <= 0 && q.surplus > 0:
		return "Too few links are known to work, so writes may stop if a voter fails."
	case q.spare <= 0:
		return "If another voter fails, quorum is lost and writes stop."
	case q.spare == 1:
		return "The cluster can tolerate 1 member failure."
	}
	return fmt.Sprintf("The cluster can tolerate %d member failures.", q.spare)
}
