package top

import (
	"cmp"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// linkMatrix has a row for each dialing member, and a column for each member that it dials.
func linkMatrix(p *uiapi.ClusterStatus) (s sheet) {
	names, rows := []string{`FROM \ TO`}, [][]string{}
	for _, from := range p.Members {
		row := []string{from.Name}
		for _, to := range p.Members {
			switch l := p.Links.Find(from.ID, to.ID); {
			case from.ID == to.ID:
				row = append(row, "")
			case l.State == uiapi.LinkDown:
				row = append(row, "BROKEN")
			case l.RoundTrip > 0:
				row = append(row, milliseconds(l.RoundTrip))
			default:
				row = append(row, string(cmp.Or(l.State, uiapi.LinkUnknown)))
			}
		}
		names, rows = append(names, display.Printable(display.ValidUTF8(from.Name))), append(rows, row)
	}
	s.table(rows, names...)
	s.say("Times are median round trips. A link counts only if it works in both directions.")
	return s
}
