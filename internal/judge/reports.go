package judge

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// verdict is the best-informed report, to which the comparison with the other witnesses adds.
type verdict struct {
	*diagrpc.Report
	reporter Witness
}

func newVerdict(reporter Witness) verdict {
	r := *reporter.Report
	r.Findings, r.Status.Tasks, r.Status.Links = slices.Clone(r.Findings), slices.Clone(r.Status.Tasks), slices.Clone(r.Status.Links)
	return verdict{&r, reporter}
}

// add appends a finding.
func (v verdict) add(f diagrpc.Finding) { v.insert(len(v.Findings), f) }

func (v verdict) insert(at int, f diagrpc.Finding) {
	if v.Status.State == uiapi.Well {
		v.Status.State, v.Status.Headline = uiapi.Attention, "The cluster needs attention"
	}
	v.Findings = slices.Insert(v.Findings, at, f)
	v.Status.Tasks = slices.Insert(v.Status.Tasks, min(at, len(v.Status.Tasks)), uiapi.Task{Who: f.Member, What: f.Problem, Do: f.Next, Link: f.Link})
}

// find returns the position of the first finding of one of the rules, or -1.
func (v verdict) find(rules ...string) int {
	return slices.IndexFunc(v.Findings, func(f diagrpc.Finding) bool { return slices.Contains(rules, f.Rule) })
}

// unreachable returns the members that the reporting member does not reach.
func (v verdict) unreachable() []uiapi.Member {
	return slices.DeleteFunc(slices.Clone(v.Status.Members), func(m uiapi.Member) bool { return m.Answers })
}

// allRun reports whether each unreachable member has responded to the survey.
func (v verdict) allRun(witnesses []Witness) bool {
	return !slices.ContainsFunc(v.unreachable(), func(m uiapi.Member) bool {
		return !slices.ContainsFunc(witnesses, func(w Witness) bool { return w.Responded() && (w.memberID() == m.ID || w.IsAt(m)) })
	})
}

// advise replaces the remedy of a finding.
func (v verdict) advise(finding int, next string) {
	f := &v.Findings[finding]
	if i := slices.IndexFunc(v.Status.Tasks, func(t uiapi.Task) bool { return t.What == f.Problem }); i >= 0 {
		v.Status.Tasks[i].Do = next
	}
	f.Next = next
}

// addPartitions adds the members that run although the reporting member does not reach them, and the links that only they know about.
func (v verdict) addPartitions(sameSide []Witness) {
	sameSide = slices.SortedStableFunc(slices.Values(sameSide), func(a, b Witness) int { return cmp.Compare(a.Endpoint, b.Endpoint) })
	if v.addOldRelease(sameSide) {
		return // the network is not the cause
	}
	for _, m := range v.unreachable() {
		named := slices.ContainsFunc(v.Findings, func(f diagrpc.Finding) bool { return f.Rule == "partition" && f.Member == m.Name })
		if i := slices.IndexFunc(sameSide, func(w Witness) bool { return w.memberID() == m.ID }); i >= 0 && !named {
			v.add(partition(m.Name, fmt.Sprintf("is running at %s, but %s cannot reach it.", sameSide[i].Endpoint, v.Status.Self)))
		}
	}
	if i := v.find("member-down"); i >= 0 && v.allRun(sameSide) {
		v.advise(i, "No member is known to be down. Check the network and the firewall between the peer ports.")
	}
	for _, w := range sameSide {
		if w.Report != nil {
			v.mergeLinks(&w.Report.Status)
		}
	}
}

// addOldRelease reports whether a member refuses its peers for their release. Only that member knows why they do not reach it, and the
// report may be from one of those peers.
func (v verdict) addOldRelease(sameSide []Witness) bool {
	for _, w := range sameSide {
		if w.Report == nil {
			continue
		}
		if i := (verdict{Report: w.Report}).find("old-release"); i >= 0 {
			refusal := w.Report.Findings[i]
			if v.find(refusal.Rule) < 0 {
				v.insert(0, refusal)
			}
			if down := v.find("member-down", "quorum-lost"); down >= 0 {
				v.advise(down, refusal.Next)
			}
			return true
		}
	}
	return false
}

// addSplit puts the split before all other findings. It drops the advice to start members that are running on another side.
func (v verdict) addSplit(s *Split, witnesses []Witness) {
	if i := v.find("member-down"); i >= 0 && v.allRun(witnesses) {
		problem := v.Findings[i].Problem
		v.Findings = slices.Delete(v.Findings, i, i+1)
		v.Status.Tasks = slices.DeleteFunc(v.Status.Tasks, func(t uiapi.Task) bool { return t.What == problem })
	}
	v.Status.State, v.Status.Headline, v.Status.Delayed = uiapi.Down, "The endpoints belong to separate clusters", false
	v.Status.Meaning = "Clients that use these endpoints see different data."
	v.insert(0, diagrpc.Finding{
		Severity: diagrpc.Critical, Rule: "split-cluster", Link: diagrpc.ManualURL + "troubleshooting.md#split-cluster",
		Problem: fmt.Sprintf("Split cluster: %s.", s), Next: fmt.Sprintf("Find the cause: %s. If the endpoints are right, %s.", s.Cause, Rejoin),
	})
}

// mergeLinks adds what another member knows about its own links.
func (v verdict) mergeLinks(other *uiapi.ClusterStatus) {
	named := slices.DeleteFunc(slices.Clone(other.Members), func(m uiapi.Member) bool { return m.Name != other.Self })
	if len(named) != 1 {
		return
	}
	from, s := named[0], &v.Status
	if slices.ContainsFunc(s.Members, func(m uiapi.Member) bool { return m.ID == from.ID && m.Answers }) {
		return // the reporting member has these links already
	}
	for _, to := range other.Members {
		l, known := other.Links.Find(from.ID, to.ID), s.Links.Find(from.ID, to.ID).State
		if l.State == "" || known == uiapi.LinkDown {
			continue
		}
		s.Links = append(slices.DeleteFunc(s.Links, func(old uiapi.Link) bool { return old.From == l.From && old.To == l.To }), l)
	}
}

func partition(member, problem string) diagrpc.Finding {
	return diagrpc.Finding{
		Severity: diagrpc.Warning, Rule: "partition", Member: member, Link: diagrpc.ManualURL + "production.md#ports-and-firewall",
		Problem: problem, Next: "Check the network and the firewall between their peer ports.",
	}
}

// byRank sorts the witnesses by how well their reports are informed. A discovered address can show another cluster than the one that the
// user asked about, and then comes last.
func byRank(reporters []Witness) []Witness {
	asked := func(w Witness) int {
		return len(those(reporters, func(given Witness) bool { return given.Discovered == "" && given.Cluster() == w.Cluster() }))
	}
	return slices.SortedStableFunc(slices.Values(reporters), func(a, b Witness) int {
		return cmp.Or(min(1, asked(b))-min(1, asked(a)), slices.Compare(rank(b.Report.Status), rank(a.Report.Status)), cmp.Compare(a.Endpoint, b.Endpoint))
	})
}

// rank prefers a member that has a leader, then one that reaches more members, then the leader itself.
func rank(s uiapi.ClusterStatus) []int {
	switch {
	case s.Leader == nil:
		return []int{0, reachable(s), 0}
	case s.Leader.Name == s.Self:
		return []int{1, reachable(s), 1}
	}
	return []int{1, reachable(s), 0}
}

func reachable(s uiapi.ClusterStatus) (n int) {
	for _, m := range s.Members {
		if m.Answers {
			n++
		}
	}
	return n
}
