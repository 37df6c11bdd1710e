package top

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

const shownEvents = 10

// writeStatus writes the overview for a screen of that width, or with 0 for a pipe.
func writeStatus(s *sheet, p *uiapi.ClusterStatus, last *uiapi.Hour, now time.Time, width int) {
	n := rounded
	if width == 0 {
		n = exact
	}
	s.sayIn(stateStyle(p.State), "%s. %s", p.Headline, p.Meaning)
	for _, t := range p.Tasks {
		s.say("- %s", strings.Join(strings.Fields(t.Who+" "+t.What+" "+t.Do+" "+t.Link), " "))
	}
	s.gap()
	switch {
	case p.Leader == nil:
		s.say("There is no leader. Connected to %s.", connectedTo(p))
	case p.Leader.Since == 0: // the member does not know it yet
		s.say("%s is the leader (term %d). Connected to %s.", p.Leader.Name, p.Leader.Term, connectedTo(p))
	default:
		s.say("%s has been the leader for %s (term %d). Connected to %s.",
			p.Leader.Name, since(now, p.Leader.Since), p.Leader.Term, connectedTo(p))
	}
	if p.Reads != nil && p.Writes != nil {
		failed := ""
		if p.Failed > 0 {
			failed = " " + n.decimal(p.Failed) + " failed requests/s."
		}
		s.say("%s, %s.%s", rateText(p.Writes, "writes", n), rateText(p.Reads, "reads", n), failed)
	}
	if n == rounded {
		writeStore(s, p.Store)
	}
	s.gap()
	var members [][]string
	for _, m := range p.Members {
		if width > 0 {
			m.Version = shortVersion(m.Version)
			m.Address = strings.TrimPrefix(strings.TrimPrefix(m.Address, "http://"), "https://")
		}
		members = append(members, memberCells(m, p.Leader != nil, now))
	}
	names := addPlacement(p, members, "MEMBER", "ROLE", "STATE", "DISK FREE", "DATA", "CERTIFICATES", "VERSION", "ADDRESS", "ID", "FSYNC P99")
	s.splitTable(width, 3, members, names...)
	for _, e := range p.Events[:min(len(p.Events), shownEvents)] {
		s.say("%s  %s", time.UnixMilli(e.Time).Format(time.DateTime), e.Text)
	}
	// Optional lines come last, so that scripts find all other lines in the same place with and without them.
	if n == exact {
		writeStore(s, p.Store)
	}
	writeHour(s, last, n)
}

// writeStore writes nothing for a member that has no state to serve.
func writeStore(s *sheet, store *uiapi.Store) {
	if store != nil {
		s.say("%s, %s, revision %d.", quotaText(store), display.Count(store.Keys, "key"), store.Revision)
	}
}

func quotaText(s *uiapi.Store) string {
	if s.Quota == 0 {
		return display.FloatBytes(float64(s.QuotaUsed)) + " stored (no quota)"
	}
	share := 100 * float64(s.QuotaUsed) / float64(s.Quota)
	if share >= 1 {
		share = math.Floor(share)
	}
	return fmt.Sprintf("Quota used: %s%% (%s of %s)", rounded.decimal(share),
		display.FloatBytes(float64(s.QuotaUsed)), display.FloatBytes(float64(s.Quota)))
}

// shortVersion cuts at the front, because development builds differ only at the end.
func shortVersion(version string) string {
	const most = 16
	if runes := []rune(version); len(runes) > most {
		return "…" + string(runes[len(runes)-most+1:])
	}
	return version
}

// connectedTo names the reporting member with its versions.
func connectedTo(p *uiapi.ClusterStatus) string {
	return fmt.Sprintf("%s (QuorumKV %s, etcd API %s)", p.Self, p.Version, p.EtcdVersion)
}

func stateStyle(state uiapi.State) style {
	return cmp.Or(map[uiapi.State]style{uiapi.Well: good, uiapi.Down: bad}[state], warning)
}

func memberCells(m uiapi.Member, hasLeader bool, now time.Time) []string {
	cells := []string{m.Name, memberRole(m, hasLeader), memberState(m, hasLeader, now), "", "", "", "", m.Address, m.ID, ""}
	if m.Fsync > 0 {
		cells[9] = milliseconds(m.Fsync)
	}
	if m.Answers {
		if m.Disk > 0 {
			cells[3] = display.FloatBytes(float64(m.Free))
		}
		cells[4], cells[5], cells[6] = display.FloatBytes(float64(m.File)), "no TLS", m.Version
		first := int64(0)
		for _, e := range m.Ends {
			if first == 0 || e.End < first {
				first = e.End
			}
		}
		if first != 0 {
			cells[5] = "until " + time.UnixMilli(first).Format(time.DateOnly)
		}
	}
	return cells
}

// addPlacement appends a column to a table of members for zones and for priorities, if the cluster has them. It returns the column names.
func addPlacement(p *uiapi.ClusterStatus, rows [][]string, names ...string) []string {
	add := func(name string, cell func(uiapi.Member) string) {
		if slices.ContainsFunc(p.Members, func(m uiapi.Member) bool { return cell(m) != "" }) {
			names = append(names, name)
			for i, m := range p.Members {
				rows[i] = append(rows[i], cell(m))
			}
		}
	}
	add("ZONE", func(m uiapi.Member) string { return m.Zone })
	add("PRIORITY", func(m uiapi.Member) string {
		if m.Priority == nil {
			return ""
		}
		return fmt.Sprint(*m.Priority)
	})
	return names
}

func memberRole(m uiapi.Member, hasLeader bool) string {
	switch {
	case m.Leads:
		return "leader"
	case !m.Votes:
		return "learner"
	case m.Answers && hasLeader:
		return "follower"
	}
	return ""
}

func memberState(m uiapi.Member, hasLeader bool, now time.Time) string {
	switch {
	case !m.Answers:
		return "unreachable for " + since(now, m.Silent)
	case !m.Ready:
		return "not ready"
	case !hasLeader:
		return "waiting for a leader"
	case m.Obstacle != "":
		return m.Obstacle
	case m.Behind > 0:
		return fmt.Sprintf("%d entries behind", m.Behind)
	case len(m.Problems) > 0:
		return "needs attention"
	}
	return "up to date"
}

func rateText(r *uiapi.Rate, what string, n notation) string {
	text := n.decimal(r.PerSecond) + " " + what + "/s"
	if r.Slow > 0 {
		text += fmt.Sprintf(" (p99 %s)", milliseconds(r.Slow))
	}
	return text
}
