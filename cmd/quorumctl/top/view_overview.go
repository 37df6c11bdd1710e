package top

import "time"

type overview struct {
	pager
	s *screen
}

func (v *overview) draw(width, height int) (sheet, string) {
	var text sheet
	now := time.Now()
	if v.s.lost != "" {
		now = v.s.heard // nobody knows that the leader still leads
	}
	writeStatus(&text, v.s.picture, v.s.hour, now, width)
	v.show(text)
	return v.pager.draw(width, height)
}

func (v *overview) hints() []string { return []string{"↑↓←→ scroll"} }
