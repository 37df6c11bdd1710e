package clusterstatus

import (
	"math"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// LatencyBounds are the bucket bounds of a [peerpb.Load], in seconds, as in etcd's request metrics. They are part of the peer protocol
// and must not change.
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

// slotLength is the resolution of the last hour.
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

func (p *Poller) rates() (reads, writes *uiapi.Rate, failedPerSecond float64) {
	var r, w Counts
	var readsPerSecond, writesPerSecond float64
	known := false
	for _, a := range p.members {
		if len(a.loads) < 2 || a.unreachable {
			continue
		}
		known = true
		first, last := a.loads[0], a.loads[len(a.loads)-1]
		d, seconds := difference(last.load, first.load), last.at.Sub(first.at).Seconds()
		r, w = add(r, d.Reads), add(w, d.Writes)
		readsPerSecond += float64(total(d.Reads)) / seconds
		writesPerSecond += float64(total(d.Writes)) / seconds
		failedPerSecond += float64(d.Failed) / seconds
	}
	if !known {
		return nil, nil, 0
	}
	return newRate(r, readsPerSecond), newRate(w, writesPerSecond), Round(failedPerSecond)
}

func newRate(c Counts, perSecond float64) *uiapi.Rate {
	return &uiapi.Rate{PerSecond: Round(perSecond), Median: Round(quantile(c, 0.5)), Slow: Round(quantile(c, 0.99))}
}

// Round keeps three significant digits, so that invisible changes cause no updates.
func Round(x float64) float64 {
	if x == 0 {
		return 0
	}
	scale := math.Pow(10, 2-math.Floor(math.Log10(x)))
	return math.Round(x*scale) / scale
}

// LastHour sums up the load that the members reported when they were last polled for it.
func (p *Poller) LastHour(now time.Time) uiapi.Hour {
	first := slotOf(now)
	for _, a := range p.members { // no member has data from before its start
		if started := a.account.GetStarted(); started != 0 {
			first = min(first, slotOf(time.UnixMilli(started)))
		}
	}
	first = max(first, slotOf(now)-hourSlots)
	slots := slotOf(now) - first
	h := uiapi.Hour{
		Start: first * slotLength.Milliseconds(), Step: slotLength.Milliseconds(),
		Reads: make([]float64, slots), Writes: make([]float64, slots), Slow: make([]float64, slots),
	}
	all := make([]Counts, slots)
	for _, a := range p.members {
		for _, l := range a.hour {
			if i := l.GetSlot() - first; i >= 0 && i < slots {
				h.Reads[i] += float64(total(l.GetReads())) / slotLength.Seconds()
				h.Writes[i] += float64(total(l.GetWrites())) / slotLength.Seconds()
				all[i] = add(add(all[i], l.GetReads()), l.GetWrites())
			}
		}
	}
	for i := range all {
		h.Reads[i], h.Writes[i], h.Slow[i] = Round(h.Reads[i]), Round(h.Writes[i]), Round(quantile(all[i], 0.99))
	}
	return h
}
