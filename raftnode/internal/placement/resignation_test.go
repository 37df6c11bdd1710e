package placement

import (
	"slices"
	"testing"
	"time"
)

func TestTurnsAfterResignation(t *testing.T) {
	for _, tc := range []struct {
		name                               string
		age                                time.Duration
		ranked, resigners, order, excluded []uint64
	}{
		{"first resignation", 0, []uint64{1, 2, 3, 4}, nil, []uint64{1, 2, 3, 4}, nil},
		{"the successor had a long backoff", 64 * time.Second, []uint64{1, 2, 3, 4}, []uint64{1}, []uint64{2, 3, 4, 1}, []uint64{1}},
		{"all have resigned", 0, []uint64{1, 2, 3, 4}, []uint64{4, 3, 1, 2}, []uint64{4, 3, 1, 2}, []uint64{2}},
		{"the quorum needs the member", 0, []uint64{1, 2}, []uint64{1}, []uint64{2, 1}, nil},
		{"long ago", time.Hour, []uint64{1, 2, 3, 4}, []uint64{1}, []uint64{1, 2, 3, 4}, nil},
	} {
		var p Policy
		for _, member := range tc.resigners {
			p.losses = append(p.losses, loss{member: member, resigned: true})
		}
		voters := len(tc.ranked) + 1
		order, excluded := p.AfterResignation(tc.age, tc.ranked, len(tc.ranked)-(voters/2+1))
		if !slices.Equal(order, tc.order) || !slices.Equal(excluded, tc.excluded) {
			t.Errorf("%s: order %v without %v, want %v without %v", tc.name, order, excluded, tc.order, tc.excluded)
		}
	}
}
