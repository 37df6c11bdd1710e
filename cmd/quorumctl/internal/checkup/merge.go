package checkup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// merge returns the best-informed report, with the findings that only a comparison with the other reports reveals.
func merge(reports []response) *diagrpc.Report {
	slices.SortFunc(reports, func(a, b response) int {
		return cmp.Or(slices.Compare(rank(b.report.Status), rank(a.report.Status)), cmp.Compare(a.endpoint, b.endpoint))
	})
	best := reports[0].report
	for _, other := range reports[1:] {
		own, s := &best.Status, other.report.Status
		unreachable := slices.ContainsFunc(own.Members, func(m uiapi.Member) bool { return m.Name == s.Self && !m.Answers })
		named := slices.ContainsFunc(best.Findings, func(f diagrpc.Finding) bool { return f.Rule == "partition" && f.Member == s.Self })
		switch {
		case s.Cluster != own.Cluster:
			own.State, own.Headline = uiapi.Down, "The endpoints belong to separate clusters"
			own.Meaning = "Clients that use these endpoints see different data."
			add(best, 0, diagrpc.Finding{
				Severity: diagrpc.Critical, Rule: "split-cluster", Link: diagrpc.ManualURL + "troubleshooting.md#split-cluster",
				Problem: fmt.Sprintf("%s belongs to cluster %s, but %s to cluster %s.", other.endpoint, s.Cluster, reports[0].endpoint, own.Cluster),
				Next:    "Correct --endpoints, or stop the member that was started with the wrong flags or data directory.",
			})
		case unreachable && !named:
			add(best, len(best.Findings), partition(s.Self, fmt.Sprintf("is running at %s, but %s cannot reach it.", other.endpoint, own.Self)))
		}
	}
	for _, r := range reports {
		if s := &r.report.Status; s.Cluster == best.Status.Cluster {
			mergeLinks(best, s)
		}
	}
	return best
}

// mergeLinks adds what another member knows about its own links. An older release reports no links, but shows which members it has
// reached.
func mergeLinks(best *diagrpc.Report, other *uiapi.ClusterStatus) {
	named := slices.DeleteFunc(slices.Clone(other.Members), func(m uiapi.Member) bool { return m.Name != other.Self })
	if len(named) != 1 {
		return
	}
	from, s, older := named[0], &best.Status, other.Links == nil
	responds := func(id string) bool {
		return slices.ContainsFunc(s.Members, func(m uiapi.Member) bool { return m.ID == id && m.Answers })
	}
	for _, to := range other.Members {
		l, known := other.Links.Find(from.ID, to.ID), s.Links.Find(from.ID, to.ID).State
		switch {
		case to.ID == from.ID, !older && responds(from.ID), older && to.Answers && known != "", known == uiapi.LinkDown:
			continue
		case older && to.Answers:
			l = uiapi.Link{From: from.ID, To: to.ID, State: uiapi.LinkUp}
		case older:
			l = uiapi.Link{From: from.ID, To: to.ID, State: uiapi.LinkDown}
		}
		s.Links = append(slices.DeleteFunc(s.Links, func(old uiapi.Link) bool { return old.From == l.From && old.To == l.To }), l)
		if l.State == uiapi.LinkDown && responds(from.ID) && responds(to.ID) {
			add(best, len(best.Findings), partition(from.Name, "cannot connect to "+to.Name+"."))
			if s.State != uiapi.Down {
				s.Meaning = "A link is broken, so check `quorumctl status --can-stop` before you stop a member."
			}
		}
	}
}

func partition(member, problem string) diagrpc.Finding {
	return diagrpc.Finding{
		Severity: diagrpc.Warning, Rule: "partition", Member: member, Link: diagrpc.ManualURL + "production.md#ports-and-firewall",
		Problem: problem, Next: "Check the network and the firewall between their peer ports.",
	}
}

func add(r *diagrpc.Report, at int, f diagrpc.Finding) {
	if r.Status.State == uiapi.Well {
		r.Status.State, r.Status.Headline = uiapi.Attention, "The cluster needs attention"
	}
	r.Findings = slices.Insert(r.Findings, at, f)
	r.Status.Tasks = slices.Insert(r.Status.Tasks, min(at, len(r.Status.Tasks)), uiapi.Task{Who: f.Member, What: f.Problem, Do: f.Next, Link: f.Link})
}

// rank prefers a member that has a leader, then one that reaches more members, then one that knows links and zones, which older builds
// do not, then the leader itself.
func rank(s uiapi.ClusterStatus) []int {
	facts := min(1, len(s.Links)) + min(1, len(s.Zones))
	switch {
	case s.Leader == nil:
		return []int{0, reachable(s), facts, 0}
	case s.Leader.Name == s.Self:
		return []int{1, reachable(s), facts, 1}
	}
	return []int{1, reachable(s), facts, 0}
}

func reachable(s uiapi.ClusterStatus) (n int) {
	for _, m := range s.Members {
		if m.Answers {
			n++
		}
	}
	return n
}
