package top

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// picture is what a member's page shows, as far as a terminal has room for it. Times are in milliseconds since 1970.
type picture struct {
	Headline, Meaning, Self string
	Tasks                   []struct{ Who, What, Do string }
	Leader                  *struct {
		Name  string
		Since int64
		Term  uint64
	}
	Members []topMember
	Reads   *topRate // nil: not known yet
	Writes  *topRate
	Events  []struct {
		Time int64
		Text string
	}
}

type topMember struct {
	Name, Version                         string
	Leads, Votes, Answers, Earlier, Ready bool
	Silent, File                          int64
	Behind, Free, Disk                    uint64
	Problems                              []string
	Ends                                  []struct{ End int64 }
}

type topRate struct{ PerSecond, Slow float64 }

const topEvents = 10

func (p *picture) write(w io.Writer, hour *topHour, now time.Time) {
	line := func(format string, args ...any) { fmt.Fprintln(w, printable(fmt.Sprintf(format, args...))) }
	line("%s. %s", p.Headline, p.Meaning)
	for _, t := range p.Tasks {
		line("- %s", strings.Join(strings.Fields(t.Who+" "+t.What+" "+t.Do), " "))
	}
	line("")
	if p.Leader != nil {
		line("%s has been leading for %s (term %d). Seen from %s.", p.Leader.Name, since(now, p.Leader.Since), p.Leader.Term, p.Self)
	} else {
		line("Nobody leads. Seen from %s.", p.Self)
	}
	if p.Reads != nil && p.Writes != nil {
		line("%s, %s.", p.Writes.text("writes"), p.Reads.text("reads"))
	}
	line("")
	var members [][]string
	for _, m := range p.Members {
		members = append(members, m.cells(now))
	}
	writeColumns(w, members, "MEMBER", "ROLE", "STATE", "DISK FREE", "DATA", "CERTIFICATES", "VERSION")
	for _, e := range p.Events[:min(len(p.Events), topEvents)] {
		line("%s  %s", time.UnixMilli(e.Time).Format(time.DateTime), e.Text)
	}
	hour.write(w) // last, so that scripts find all other lines in the same place with and without it
}

func (m *topMember) cells(now time.Time) []string {
	cells := []string{m.Name, m.role(), m.state(now), "", "", "", ""}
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

func (m *topMember) role() string {
	switch {
	case m.Leads:
		return "leads"
	case !m.Votes:
		return "does not vote"
	case m.Answers:
		return "follows"
	}
	return ""
}

func (m *topMember) state(now time.Time) string {
	switch {
	case !m.Answers:
		return "does not answer for " + since(now, m.Silent)
	case m.Earlier:
		return "answers"
	case !m.Ready:
		return "serves nothing yet"
	case m.Behind > 0:
		return fmt.Sprintf("%d entries behind", m.Behind)
	case len(m.Problems) > 0:
		return "needs attention"
	}
	return "up to date"
}

func (r *topRate) text(what string) string {
	text := decimal(r.PerSecond) + " " + what + " a second"
	if r.Slow > 0 {
		text += fmt.Sprintf(" (99 %% within %s)", milliseconds(r.Slow))
	}
	return text
}
