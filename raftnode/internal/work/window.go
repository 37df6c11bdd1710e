package work

import (
	"slices"
	"time"
)

const windowSamples = 5

// Window holds the latest samples of a duration, oldest first.
type Window []time.Duration

// Add records a sample.
func (w *Window) Add(d time.Duration) {
	*w = append(slices.Delete(*w, 0, max(0, len(*w)+1-windowSamples)), d)
}

// High returns the second highest sample. It ignores a single outlier, but unlike the median it shows a lossy link, on which only
// some samples are slow.
func (w Window) High() time.Duration {
	if len(w) == 1 {
		return w[0]
	}
	var first, second time.Duration
	for _, d := range w {
		first, second = max(first, d), max(second, min(first, d))
	}
	return second
}
