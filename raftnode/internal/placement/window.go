package placement

import (
	"slices"
	"time"
)

const windowSamples = 5

// window holds the latest samples of a duration, oldest first.
type window []time.Duration

func (w *window) add(d time.Duration) {
	*w = append(slices.Delete(*w, 0, max(0, len(*w)+1-windowSamples)), d)
}

// high returns the second highest sample. It ignores a single outlier, but unlike the median it shows a lossy link, on which only
// some samples are slow.
func (w window) high() time.Duration {
	if len(w) == 1 {
		return w[0]
	}
	var first, second time.Duration
	for _, d := range w {
		first, second = max(first, d), max(second, min(first, d))
	}
	return second
}
