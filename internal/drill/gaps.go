package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

const (
	// electionGap is the threshold for the write gap of a round that replaces the leader.
	electionGap = 3500 * time.Millisecond
	// defaultMaxGap limits the write gap of a round that has no threshold for it.
	defaultMaxGap = 5 * time.Second
	// unlimited is the limit of a round that loses quorum on purpose.
	unlimited = forever
)

var errNoWrites = errors.New("no member acknowledged a write")

// gapLimit returns the write gap that a threshold allows on this cluster. The threshold 0 is the default.
func (r *run) gapLimit(threshold time.Duration) time.Duration {
	if threshold == unlimited {
		return unlimited
	}
	if threshold == 0 || r.etcd {
		threshold = defaultMaxGap
	}
	return cmp.Or(r.options.MaxGap, r.scaled(threshold))
}

// overallGapLimit applies to the whole run. It always allows for an election.
func (r *run) overallGapLimit() time.Duration {
	if threshold := r.scenario.maxGap; threshold != 0 && threshold != unlimited {
		return r.gapLimit(max(electionGap, threshold))
	}
	return r.gapLimit(0)
}

// withResolution widens a limit if the load is too thin to measure it, because a gap can then be longer by the time between two requests.
func withResolution(limit, interval time.Duration) time.Duration {
	if interval > limit/4 {
		return limit + interval
	}
	return limit
}

// gapGuard has the limit that applies to the write gap at the moment.
type gapGuard struct{ current atomic.Pointer[gapPeriod] }

type gapPeriod struct {
	since, limit time.Duration
	when         string // "in round 2"
}

// limitGaps sets the limit from now on.
func (r *run) limitGaps(limit time.Duration, when string) {
	r.guard.current.Store(&gapPeriod{r.rec.Now(), limit, when})
}

// guardWrites aborts the drill if no member acknowledges a write for longer than the current limit, until ctx ends. It reads only the drill's
// own history, so it needs no response from the cluster, and does not depend on how a fault is injected.
func (r *run) guardWrites(ctx context.Context) {
	if !r.protects() || r.scenario.Observes {
		return
	}
	for pass(ctx, lookEvery) == nil {
		p := r.guard.current.Load()
		if limit := withResolution(p.limit, r.interval()); r.rec.Now()-max(p.since, r.rec.Totals().LastWrite) > limit {
			r.abort(abortError{fmt.Errorf("%w for more than %s %s", errNoWrites, display.Delay(limit), p.when)})
			return
		}
	}
}

// A writeGap is a time without an acknowledged write on one member, or on all if member is -1.
type writeGap struct {
	length time.Duration
	member int
}

// longestGap measures the whole load. The cluster has to accept writes unless a round loses quorum on purpose. Outside the rounds, each voter
// has to.
func (m *measured) longestGap() writeGap {
	longest, end := writeGap{member: -1}, time.Duration(m.loadEnded.Load())
	measure := func(members []int, member int, excusedUntil func(struck) time.Duration) {
		from := time.Duration(0)
		for _, s := range append(slices.Clone(m.rounds), struck{begin: end, losesQuorum: true}) {
			if member < 0 && !s.losesQuorum {
				continue
			}
			if gap := m.gap(members, from, s.begin); gap > longest.length {
				longest = writeGap{gap, member}
			}
			from = cmp.Or(excusedUntil(s), end)
		}
	}
	measure(m.others(), -1, func(s struck) time.Duration { return s.well })
	for _, i := range m.voters() {
		measure([]int{i}, i, func(s struck) time.Duration {
			if m.external() || s.losesQuorum || m.hadFault(s, i) { // a command can affect any member
				return s.well
			}
			return s.over
		})
	}
	return longest
}

func (m *measured) hadFault(s struck, member int) bool {
	return slices.ContainsFunc(m.h.Faults, func(f history.Fault) bool { return f.Round == s.number && slices.Contains(f.Members, m.name(member)) })
}

// wholeRun is the threshold that every drill with a fault has.
func (m *measured) wholeRun() report.Mark {
	gap := m.longestGap()
	why := "The longest time without an acknowledged write, from the first request to the last. Outside the rounds, each voter is measured separately."
	if gap.member >= 0 {
		why += " This gap was on " + m.name(gap.member) + "."
	}
	return m.atMost("write gap in the whole run", gap.length, m.overallGapLimit(), why)
}
