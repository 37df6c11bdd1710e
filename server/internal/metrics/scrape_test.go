package metrics

import (
	"testing"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// TestSpares: only standby learners count, and only while the leader can reach them.
func TestSpares(t *testing.T) {
	members := []apply.Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4, Learner: true}, {ID: 5, Learner: true}, {ID: 6, Learner: true}}
	v := &apply.View{Members: members, Roster: &apply.Roster{Seats: []apply.Seat{
		{Member: 1}, {Member: 2}, {Member: 3, Aim: apply.AimSpare}, {Member: 4, Aim: apply.AimSpare}, {Member: 5, Aim: apply.AimSpare},
		{Member: 6, Aim: apply.AimLearner},
	}}}
	for _, tc := range []struct {
		silent []raftnode.Silence
		want   int
	}{
		{nil, 2},
		{[]raftnode.Silence{{Member: 2}, {Member: 5}}, 1},
		{[]raftnode.Silence{{Member: 4}, {Member: 5}}, 0},
	} {
		if got := spares(v, &raftnode.Hearing{Silent: tc.silent}); got != tc.want {
			t.Errorf("%d spares while %v are silent, want %d", got, tc.silent, tc.want)
		}
	}
}
