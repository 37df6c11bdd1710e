package ui

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// LatencyBounds are what a [peerpb.Load] counts by, in seconds. They are part of what members tell each other: never change them.
// etcd's metrics of requests have the same.
var LatencyBounds = func() (bounds []float64) {
	for b := 0.001; len(bounds) < 14; b *= 2 {
		bounds = append(bounds, b)
	}
	return bounds
}()

// Counts are numbers of requests by how long they took: one more than there are bounds.
type Counts = []uint64

func total(c Counts) (n uint64) {
	for _, k := range c {
		n += k
	}
	return n
}

// since returns what came after an earlier count. A process that was started meanwhile has counted from 0.
func since(now, before Counts) Counts {
	if len(now) != len(before) || total(now) < total(before) {
		return slices.Clone(now)
	}
	difference := make(Counts, len(now))
	for i := range now {
		difference[i] = now[i] - min(before[i], now[i])
	}
	return difference
}

func add(sum, c Counts) Counts {
	if len(sum) < len(c) {
		sum = append(sum, make(Counts, len(c)-len(sum))...)
	}
	for i, k := range c {
		sum[i] += k
	}
	return sum
}

// quantile returns the time, in milliseconds, within which that share of requests was answered: between two bounds in proportion, as Prometheus has
// it. It is 0 if there were none, and at most the last bound.
func quantile(c Counts, share float64) float64 {
	n := total(c)
	if n == 0 || len(c) > len(LatencyBounds)+1 {
		return 0
	}
	rank, below := share*float64(n), 0.0
	for i, bound := range LatencyBounds[:min(len(c), len(LatencyBounds))] {
		if k := float64(c[i]); below+k >= rank && k > 0 {
			low := 0.0
			if i > 0 {
				low = LatencyBounds[i-1]
			}
			return 1000 * (low + (bound-low)*(rank-below)/k)
		}
		below += float64(c[i])
	}
	return 1000 * LatencyBounds[len(LatencyBounds)-1]
}

// slotLength is the grain of the last hour.
const (
	slotLength = 20 * time.Second
	hourSlots  = int64(time.Hour / slotLength)
)

func slotOf(t time.Time) int64 { return t.Unix() / int64(slotLength/time.Second) }

func difference(now, before *peerpb.Load) *peerpb.Load {
	return &peerpb.Load{
		Reads: since(now.GetReads(), before.GetReads()), Writes: since(now.GetWrites(), before.GetWrites()),
		Failed: total(since(Counts{now.GetFailed()}, Counts{before.GetFailed()})),
	}
}
