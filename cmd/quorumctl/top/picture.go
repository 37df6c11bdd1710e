package top

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

const shownEvents = 10

func writeStatus(s *sheet, p *uiapi.ClusterStatus, last *uiapi.Hour, now time.Time) {
	s.sayIn(stateStyle(p.State), "%s. %s", p.Headline, p.Meaning)
	for _, t := range p.Tasks {
		s.say("- %s", strings.Join(strings.Fields(t.Who+" "+t.What+" "+t.Do), " "))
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
			failed = " " + decimal(p.Failed) + " failed requests/s."
		}
		s.say("%s, %s.%s", rateText(p.Writes, "writes"), rateText(p.Reads, "reads"), failed)
	}
	s.gap()
	var members [][]string
	for _, m := range p.Members {
		members = append(members, memberCells(m, p.Leader != nil, now))
	}
	s.table(members, "MEMBER", "ROLE", "STATE", "DISK FREE", "DATA", "CERTIFICATES", "VERSION")
	for _, e := range p.Events[:min(len(p.Events), shownEvents)] {
		s.say("%s  %s", time.UnixMilli(e.Time).Format(time.DateTime), e.Text)
	}
	writeHour(s, last) // last, so that scripts find all other lines in the same place with and without it
}

// connectedTo names the reporting member with its versions. Older members do not report them.
func connectedTo(p *uiapi.ClusterStatus) string {
	if p.Version == "" {
		return p.Self
	}
	return fmt.Sprintf("%s (QuorumKV %s, etcd API %s)", p.Self, p.Version, p.EtcdVersion)
}

func stateStyle(state uiapi.State) style {
	return cmp.Or(map[uiapi.State]style{uiapi.Well: good, uiapi.Down: bad}[state], warning)
}

func memberCells(m uiapi.Member, hasLeader bool, now time.Time) []string {
	cells := []string{m.Name, memberRole(m, hasLeader), memberState(m, hasLeader, now), "", "", "", ""}
	if m.Answers && !m.Earlier {
		if m.Disk > 0 {
			cells[3] = inBytes(float64(m.Free))
		}
		cells[4], cells[5], cells[6] = inBytes(float64(m.File)), "no TLS", m.Version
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
	case m.Earlier:
		return "reachable"
	case !m.Ready:
		return "not ready"
	case !hasLeader:
		return "waiting for a leader"
	case m.Behind > 0:
		return fmt.Sprintf("%d entries behind", m.Behind)
	case len(m.Problems) > 0:
		return "needs attention"
	}
	return "up to date"
}

func rateText(r *uiapi.Rate, what string) string {
	text := decimal(r.PerSecond) + " " + what + "/s"
	if r.Slow > 0 {
		text += fmt.Sprintf(" (p99 %s)", milliseconds(r.Slow))
	}
	return text
}
