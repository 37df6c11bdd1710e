package chart

import (
	"bytes"
	"fmt"
	"math"
)

// Bars is a chart of horizontal bars in pairs, which show percentages on a scale from 0 to 100.
type Bars struct {
	Title, Subtitle string    // one line each
	Names           [2]string // of the first and the second bar of each pair
	Pairs           []Pair
}

// Pair is two percentages under one label.
type Pair struct {
	Label   string
	Percent [2]float64
}

// SVG draws the chart. It is narrow, with the labels above the bars, so that a phone does not shrink the text much. Its background is
// opaque, so that the text is readable in both light and dark themes.
func (c Bars) SVG() []byte {
	const (
		width, margin, head = 440, 16, 66
		fullBar, thickness  = 360, 13
		pairHeight          = 57
	)
	height := head + len(c.Pairs)*pairHeight + 4
	var b bytes.Buffer
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%d" height="%d" role="img" `+
		`font-family="Helvetica, Arial, sans-serif" font-size="15" fill="#1f2328">`+"\n", width, height, width, height)
	fmt.Fprintf(&b, "<title>%s</title>\n", escape(c.Title))
	fmt.Fprintf(&b, `<rect width="%d" height="%d" fill="white"/>`+"\n", width, height)
	text(&b, margin, 28, "start", `font-size="17" font-weight="bold"`, c.Title)
	text(&b, margin, 49, "start", `font-size="14" fill="#59636e"`, c.Subtitle)
	barColors, textColors := [2]string{colors[0], "#9aa3ad"}, [2]string{colors[0], "#59636e"}
	for i, pair := range c.Pairs {
		y := float64(head + i*pairHeight)
		text(&b, margin, y+13, "start", "", pair.Label)
		for j, percent := range pair.Percent {
			top, length := y+19+float64(j*(thickness+2)), max(1, percent/100*fullBar) // a hairline marks zero
			fmt.Fprintf(&b, `<rect x="%d" y="%.0f" width="%.1f" height="%d" fill="%s"/>`+"\n", margin, top, length, thickness, barColors[j])
			label := fmt.Sprintf("%.0f%%", math.Round(percent))
			if i == 0 {
				label += " " + c.Names[j]
			}
			text(&b, margin+length+5, top+11.5, "start", fmt.Sprintf(`font-size="14" fill="%s"`, textColors[j]), label)
		}
	}
	b.WriteString("</svg>\n")
	return b.Bytes()
}
