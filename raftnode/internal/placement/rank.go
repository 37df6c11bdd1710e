package placement

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode/internal/work"
)

// Rank orders members as successors of the leader, the best first. Transfers and campaigns use it alike. Only a leader knows which members
// are ready and how long their logs are. A follower passes nil, and leaves out small differences, so that all followers agree.
func (p *Policy) Rank(now time.Duration, ids []uint64, ready func(id uint64) bool) []uint64 {
	merits := p.merits(now, ids, ready)
	return slices.SortedFunc(slices.Values(ids), func(a, b uint64) int {
		return cmp.Or(slices.Compare(merits(b), merits(a)), cmp.Compare(a, b))
	})
}

// AfterResignation moves the members that have recently resigned to the end of a ranking. Their faults may show only while they lead, and two
// such members would otherwise succeed each other indefinitely.
//
// Even the last turn is too early if the other voters learn of the resignation later. Such a member is therefore excluded from the turns if a
// quorum does not need it. spare is the number of followers beyond a quorum.
func (p *Policy) AfterResignation(now time.Duration, ranked []uint64, spare int) (order, excluded []uint64) {
	resigners := p.resigners(now)
	for _, member := range resigners {
		if i := slices.Index(ranked, member); i >= 0 {
			ranked = append(slices.Delete(ranked, i, i+1), member)
		}
	}
	for rank, member := range ranked {
		if rank >= len(ranked)-spare && slices.Contains(resigners, member) {
			excluded = append(excluded, member)
		}
	}
	return ranked, excluded
}

// Outranked reports whether the first member of a ranking precedes this one for a better reason than its ID.
func (p *Policy) Outranked(now time.Duration, ranked []uint64) bool {
	merits := p.merits(now, ranked, nil)
	return !slices.Equal(merits(ranked[0]), merits(p.self))
}

func (p *Policy) merits(now time.Duration, ids []uint64, ready func(id uint64) bool) func(id uint64) []int64 {
	fastest := int64(math.MaxInt64 / work.FasterFactor)
	for _, id := range ids {
		if r := p.report(now, id); r.GetCanLead() {
			fastest = min(fastest, r.LatencyNs)
		}
	}
	return func(id uint64) []int64 {
		r := p.report(now, id)
		canLead := r == nil || r.CanLead
		if id != p.self {
			canLead = p.peers.CanLead(id) // heartbeats may be newer than the report
		}
		m := []int64{bit(canLead), int64(len(r.GetLinks())), bit(!slower(r.GetMeasuredLatencyNs(), fastest)), int64(r.GetPriority())}
		if ready != nil {
			m = slices.Concat([]int64{bit(ready(id))}, m, []int64{int64(p.peers.Match(id)), -r.GetLatencyNs()})
		}
		return m
	}
}

func bit(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
