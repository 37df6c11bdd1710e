// Package diagnosis has the rules that turn the status of the members into findings. `quorumctl doctor` prints the findings, and the verdict
// of the web UI and of `quorumctl top` summarizes them. The rules are pure functions of a [Cluster].
//
// A rule must stay silent on a healthy cluster, however busy. So rules use medians and amounts of work, never the latency of requests.
// The thresholds are constants beside each rule.
//
// A new finding needs a function in rules, a link in manual, and its name in docs/doctor.md. A new measurement goes into Vitals in peer.proto,
// which server/vitals.go fills. A finding that compares several endpoints belongs in internal/judge, with a situation in test/faults/canstop.
//
// For failure tolerance, a voter counts if it is healthy, is at most two election timeouts behind, has disk space, still has its data and WAL
// directories, and completes a test write to both within 0.75 election timeouts (at least 250 ms). A slower voter delays an election by
// seconds. A link counts if each member can open a new connection to the other, and a ping of 9 KiB returns. The check can miss a fault of
// the last 3 s plus four round trips, and a single file that was overwritten or made read-only.
//
// A new condition for failure tolerance goes into unfit or link. Only package tolerance draws conclusions from them.
package diagnosis

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/server/internal/vitals"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Cluster is what one member knows about all members.
type Cluster struct {
	Self    string // the name of that member
	Now     time.Time
	Members []Member
	Alarms  []apply.Alarm

	// Privileged allows findings to name keys and clients.
	Privileged bool
	// Largest returns the largest prefix, or nil. It is expensive, and is called only if Privileged is set.
	Largest func() *diagrpc.Entry
}

// Member is the status of one member.
type Member struct {
	uiapi.Member
	RaftID uint64
	// Observer is set for a learner that is not promoted automatically.
	Observer bool
	// Account is nil if the member is unreachable, or has not responded yet.
	Account *peerpb.Account
	// ClockSkew is a lower bound on the difference between its clock and the reporting member's.
	ClockSkew time.Duration
}

func (m Member) vitals() *peerpb.Vitals { return m.Account.GetVitals() }

// Status returns the members and their links, which are the input of package tolerance.
func (c *Cluster) Status() *uiapi.ClusterStatus {
	s := &uiapi.ClusterStatus{}
	for _, m := range c.Members {
		m.Unfit, m.Failed = c.unfit(m)
		m.KeepsUp = m.Unfit == ""
		s.Members = append(s.Members, m.Member)
		for _, peer := range c.Members {
			l := c.link(m, peer)
			if c.cannotRedial(m, peer) {
				l.State, l.RoundTrip = uiapi.LinkDown, 0
			} else if l.State == uiapi.LinkUp && m.pendingPing(peer, 0) {
				l.State, l.RoundTrip = uiapi.LinkUnknown, 0
			}
			if l.From != l.To && l.State != "" {
				s.Links = append(s.Links, l)
			}
		}
	}
	return s
}

// Probing reports whether a test write, or a test of a link between reachable members, has neither finished nor timed out.
func (c *Cluster) Probing() bool {
	return slices.ContainsFunc(c.Members, func(m Member) bool {
		return m.pendingVolumes(0) != m.pendingVolumes(vitals.ProbeTimeout) || slices.ContainsFunc(c.Members, func(peer Member) bool {
			return peer.Answers && m.pendingPing(peer, 0) && !m.pendingPing(peer, vitals.ProbeTimeout)
		})
	})
}

func (c *Cluster) nameOf(id uint64) string {
	if i := slices.IndexFunc(c.Members, func(m Member) bool { return m.RaftID == id }); i >= 0 {
		return c.Members[i].Name
	}
	return ""
}

// rules are in the order of their findings within one severity: causes come before the symptoms that they may have.
var rules = []func(*Cluster) []finding{
	unreachableMembers, brokenLinks, blackHoles, noLeader, alarms, reportedProblems, hungVolumes, stuckMembers, store, heavyClients, slowDisks, slowLinks,
	unstableLinks, crashLoops, repeatedElections, twoVoters, zoneLayout, zoneNames, misplacedLeader, differences, clockDifferences,
	sharedClientURLs,
}

type finding = diagrpc.Finding

// Findings returns the problems of a cluster, most urgent first.
func Findings(c *Cluster) []diagrpc.Finding {
	critical, warnings := []finding{}, []finding{}
	for _, rule := range rules {
		for _, f := range rule(c) {
			if f.Severity == diagrpc.Critical {
				critical = append(critical, f)
			} else {
				warnings = append(warnings, f)
			}
		}
	}
	return append(critical, warnings...)
}

// manual has the section of the manual for each rule. The names of the rules are part of the JSON output, so they must not change.
var manual = map[string]string{
	"quorum-lost":       "troubleshooting.md#the-cluster-has-no-leader",
	"no-leader":         "troubleshooting.md#the-cluster-has-no-leader",
	"member-down":       "alerts.md#quorumkvmemberdown",
	"partition":         "production.md#ports-and-firewall",
	"no-commits":        "troubleshooting.md#the-leader-cannot-commit",
	"member-behind":     "troubleshooting.md#a-member-lags-behind",
	"elections":         "troubleshooting.md#frequent-leader-elections",
	"restarts":          "troubleshooting.md#index-of-messages",
	"clock":             "doctor.md#rules",
	"client-url":        "doctor.md#rules",
	"two-voters":        "membership.md#cluster-size",
	"zone-quorum":       "zones.md#layouts",
	"zone-name":         "zones.md#set-the-zones",
	"zone-missing":      "zones.md#set-the-zones",
	"leader-placement":  "failover.md#leader-placement",
	"membership-change": "alerts.md#quorumkvmemberchangestuck",
	"split-cluster":     "troubleshooting.md#split-cluster",
	"disk-full":         "troubleshooting.md#a-disk-is-full",
	"disk-low":          "troubleshooting.md#a-disk-is-full",
	"disk-stall":        "troubleshooting.md#a-disk-hangs",
	"data-directory":    "troubleshooting.md#a-data-directory-is-deleted-or-unwritable",
	"corruption":        "troubleshooting.md#corruption",
	"certificate":       "tls.md#renew-a-certificate",
	"open-peer-port":    "tls.md#enable-tls-on-a-running-cluster",
	"drill":             "drills.md#on-a-running-cluster",
	"member-problem":    "troubleshooting.md#index-of-messages",
	"quota":             "maintenance.md#free-space-when-the-quota-is-exceeded",
	"compaction":        "maintenance.md#automatic-compaction",
	"heavy-client":      "limits.md#expensive-reads",
	"slow-disk":         "troubleshooting.md#high-write-latency",
	"slow-link":         "production.md#network",
	"unstable-link":     "production.md#network",
	"settings":          "doctor.md#settings-that-must-match",
	"versions":          "upgrades.md#rolling-upgrade",
	"old-release":       "upgrades.md#upgrade-from-an-older-release",
}

func newFinding(critical bool, rule, member, problem, next string) finding {
	f := finding{Severity: diagrpc.Warning, Rule: rule, Member: member, Problem: problem, Next: next, Link: diagrpc.ManualURL + manual[rule]}
	if critical {
		f.Severity = diagrpc.Critical
	}
	return f
}
