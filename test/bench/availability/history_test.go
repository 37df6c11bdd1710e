package availability

import (
	"slices"
	"testing"
	"time"
)

// history is everything that the client has observed.
type history struct {
	requests    []request // in the order of their ends
	watches     []watch
	watchEnds   int
	leaseLosses []leaseLoss
}

type leaseLoss struct {
	at     time.Time
	member uint64 // which confirmed the last renewal; 0 with Python
}

type request struct {
	isPut       bool
	key         string
	start, end  time.Time
	minRevision int64  // of the newest put that was acknowledged before the start
	revision    int64  // of the key; 0 if it was not found
	member      uint64 // which responded
	err         error
}

func (r request) latency() time.Duration  { return r.end.Sub(r.start) }
func (r request) isAcknowledgedPut() bool { return r.isPut && r.err == nil }
func (r request) failed() bool            { return r.err != nil }
func (r request) isBad() bool             { return r.failed() || r.latency() > time.Second }

type watch struct {
	origin        string // the member on which it started
	requireLeader bool
	events        []event
}

type event struct {
	revision int64
	received time.Time
}

// experience summarizes a history. The late figures cover the second half of the fault.
type experience struct {
	pause, latePut                   time.Duration
	badPercent, lateBadPercent       float64
	failedPercent, lateFailedPercent float64
	servedAgain                      time.Duration // from the start of the fault until the last bad request was sent
	leasesLost, watchEnds            int
	plainDelay, requireLeaderDelay   time.Duration
}

func (h history) experience(begin, end time.Time) experience {
	all, late := h.sentBetween(begin, end), h.sentBetween(begin.Add(end.Sub(begin)/2), end)
	var puts []time.Duration
	for _, r := range late {
		if r.isPut {
			puts = append(puts, r.latency())
		}
	}
	var servedAgain time.Duration
	for _, r := range all {
		if r.isBad() {
			servedAgain = max(servedAgain, r.start.Sub(begin))
		}
	}
	return experience{
		servedAgain: servedAgain, watchEnds: h.watchEnds,
		pause: h.pause(begin, end), latePut: median(puts),
		badPercent: percent(all, request.isBad), lateBadPercent: percent(late, request.isBad),
		failedPercent: percent(all, request.failed), lateFailedPercent: percent(late, request.failed),
		leasesLost: len(h.leaseLosses), plainDelay: h.watchDelay(false), requireLeaderDelay: h.watchDelay(true),
	}
}

func (h history) sentBetween(begin, end time.Time) []request {
	return slices.DeleteFunc(slices.Clone(h.requests), func(r request) bool { return r.start.Before(begin) || r.start.After(end) })
}

func percent(requests []request, matches func(request) bool) float64 {
	count := 0.0
	for _, r := range requests {
		if matches(r) {
			count++
		}
	}
	return 100 * count / float64(len(requests))
}

// pause returns the longest gap between acknowledged puts that overlaps the given period.
func (h history) pause(begin, end time.Time) (longest time.Duration) {
	previous := begin
	for _, r := range h.requests {
		if !r.isAcknowledgedPut() {
			continue
		}
		if r.end.After(begin) && previous.Before(end) {
			longest = max(longest, r.end.Sub(previous))
		}
		previous = r.end
	}
	return longest
}

// watchDelay returns the longest time from the acknowledgement of a put to its event.
func (h history) watchDelay(requireLeader bool) (longest time.Duration) {
	acknowledged := map[int64]time.Time{}
	for _, r := range h.requests {
		if r.isAcknowledgedPut() {
			acknowledged[r.revision] = r.end
		}
	}
	for _, w := range h.watches {
		for _, e := range w.events {
			if at, ok := acknowledged[e.revision]; ok && w.requireLeader == requireLeader {
				longest = max(longest, e.received.Sub(at))
			}
		}
	}
	return longest
}

func median(values []time.Duration) time.Duration {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

func TestExperience(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	h := history{watches: []watch{{events: []event{{revision: 1, received: at(14)}}}}}
	for i, span := range [][2]int64{{0, 0}, {9, 9}, {11, 13}, {16, 17}, {21, 23}, {40, 40}} {
		h.requests = append(h.requests, request{isPut: true, revision: int64(i), start: at(span[0]), end: at(span[1])})
	}
	want := experience{pause: 6 * time.Second, latePut: time.Second, badPercent: 50, servedAgain: time.Second, plainDelay: 5 * time.Second}
	if got := h.experience(at(10), at(20)); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
