package top

import (
	"fmt"
	"slices"

	"github.com/mattn/go-runewidth"
)

// pager scrolls a sheet.
type pager struct {
	sheet, rows   sheet // rows is the sheet as wrapped for the width; nil: not yet
	width, height int
	top, left     int
}

// show replaces the sheet, and stays at the same place.
func (p *pager) show(s sheet) {
	for len(s) > 0 && s[len(s)-1].text == "" {
		s = s[:len(s)-1]
	}
	p.sheet, p.rows = s, nil
}

func (p *pager) press(k key) {
	switch k {
	case keyLeft:
		p.left = max(0, p.left-p.width/2)
	case keyRight:
		p.left += p.width / 2
	default:
		p.top = moved(k, p.top, len(p.rows)-p.height, p.height)
	}
}

// moved returns where a key leads, from 0 to last.
func moved(k key, at, last, page int) int {
	switch k {
	case keyUp, "k":
		at--
	case keyDown, "j":
		at++
	case keyPageUp:
		at -= max(1, page-1)
	case keyPageDown, " ":
		at += max(1, page-1)
	case keyHome, "g":
		at = 0
	case keyEnd, "G":
		at = last
	}
	return max(0, min(at, last))
}

// draw returns the rows that can be seen, and which they are if there are others.
func (p *pager) draw(width, height int) (rows sheet, where string) {
	if p.rows == nil || p.width != width {
		p.rows = p.sheet.wrapped(width)
	}
	p.width, p.height = width, height
	p.top = max(0, min(p.top, len(p.rows)-height))
	rows = slices.Clone(p.rows[p.top:min(len(p.rows), p.top+height)])
	widest := 0
	for _, r := range rows {
		widest = max(widest, runewidth.StringWidth(r.text))
	}
	p.left = max(0, min(p.left, widest-width))
	for i, r := range rows {
		if r.flow == cutOff && p.left > 0 {
			rows[i].text = runewidth.TruncateLeft(r.text, p.left, "")
		}
	}
	if len(rows) < len(p.rows) {
		where = fmt.Sprintf("%d-%d/%d", p.top+1, p.top+len(rows), len(p.rows))
	}
	return rows, where
}

// nearEnd says that it is time to fetch what follows.
func (p *pager) nearEnd() bool { return p.top+2*p.height >= len(p.rows) }
