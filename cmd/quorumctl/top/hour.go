package top

import (
	"math"
	"slices"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// hourBars leaves room for the other columns on a screen of 80.
const hourBars = 36

func writeHour(s *sheet, h *uiapi.Hour, n notation) {
	var rows [][]string
	add := func(what string, values []float64, text func(float64) string) {
		if len(values) > 0 && slices.Max(values) > 0 {
			rows = append(rows, []string{what, text(slices.Max(values)), bars(values)})
		}
	}
	add("writes/s", h.Writes, n.decimal)
	add("reads/s", h.Reads, n.decimal)
	add("p99 latency", h.Slow, milliseconds)
	if rows != nil {
		s.gap()
		s.table(rows, "LAST HOUR", "PEAK", "UNTIL NOW")
	}
}

// bars draws values of which one at least is above 0. Each bar is the highest of its time, so that no peak is lost.
func bars(values []float64) string {
	heights, peak := []rune(".▁▂▃▄▅▆▇█"), slices.Max(values)
	var drawn []rune
	for part := range slices.Chunk(values, (len(values)+hourBars-1)/hourBars) {
		drawn = append(drawn, heights[int(math.Ceil(max(0, slices.Max(part))/peak*float64(len(heights)-1)))])
	}
	return string(drawn)
}
