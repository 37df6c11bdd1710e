package drill

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// giveLockTo lets a member's contender hold the lock until the round's fault is in effect, so that the holder is cut off. The drill does
// not depend on that: the report says who has held the lock.
func (r *round) giveLockTo(ctx context.Context, i int) (release func()) {
	r.releaseLock = r.load.PreferHolder(r.name(i))
	_ = until(ctx, r.scaled(2*time.Second), "the lock", func() bool { return r.load.Holds(r.name(i)) })
	_ = pass(ctx, 300*time.Millisecond) // long enough to be seen in the chart; the round notices the end of ctx
	return r.releaseLock
}

// partitions describes both sides of each round that has cut off a minority.
func (m *measured) partitions(holds []report.Hold) (all []report.Partition) {
	for n, s := range m.rounds {
		if len(s.cutOff) == 0 || !s.tookEffect {
			continue
		}
		p := report.Partition{
			Round: s.number, Span: report.Span{Begin: s.begin, End: s.healing},
			Context:  report.Span{Begin: max(0, s.begin-calm), End: time.Duration(m.loadEnded.Load())},
			Majority: m.side(s, m.others(s.cutOff...), holds), Minority: m.side(s, s.cutOff, holds),
		}
		if n == 0 {
			p.Context.Begin = 0
		}
		if n+1 < len(m.rounds) {
			p.Context.End = m.rounds[n+1].begin - calm
		}
		all = append(all, p)
	}
	return all
}

func (m *measured) side(s struck, members []int, holds []report.Hold) report.PartitionSide {
	side := report.PartitionSide{Members: m.some(slices.Sorted(slices.Values(members)))}
	last, end := s.begin, m.end(s)
	for i := range m.h.Ops {
		op := &m.h.Ops[i]
		if !acknowledgedWrite(op) || op.End <= s.begin || !slices.Contains(side.Members, op.Member) {
			continue
		}
		if op.Begin >= s.struckAt && op.End <= s.healing {
			side.Writes++
		}
		if op.End-last > side.Outage.End-side.Outage.Begin {
			side.Outage = report.Span{Begin: last, End: op.End}
		}
		if last = op.End; last > end {
			break
		}
	}
	if end-last > side.Outage.End-side.Outage.Begin {
		side.Outage = report.Span{Begin: last, End: end}
	}
	for _, h := range holds {
		if !slices.Contains(side.Members, h.Member) {
			continue
		}
		if h.Begin > s.struckAt && h.Begin < s.healing {
			side.LockAcquired = cmp.Or(side.LockAcquired, h.Begin)
		} else if h.Begin <= s.struckAt && h.Believed >= s.begin {
			side.Holder = &h
		}
	}
	return side
}

func acknowledgedWrite(op *history.Op) bool { return op.Outcome == history.OK && op.Kind.Writes() }

// holds returns the tenures of the lock, in the order of their acquisition.
func holds(h *history.History) (all []report.Hold) {
	current := map[int]int{} // by client
	for _, op := range h.Transactions {
		switch i, held := current[op.Client]; {
		case op.Kind == history.Lock:
			current[op.Client] = len(all)
			all = append(all, report.Hold{Member: op.Member, Span: report.Span{Begin: op.End, End: op.End}, Believed: op.End})
		case op.Kind == history.Fenced && held:
			all[i].Believed, all[i].Rejected = op.End, op.Outcome == history.OK && !op.Applied
			if op.Applied {
				all[i].End = op.End
			}
		}
	}
	return all
}
