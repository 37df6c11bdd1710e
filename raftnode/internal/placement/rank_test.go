package placement

import (
	"slices"
	"testing"
	"time"
)

func TestRank(t *testing.T) {
	for name, tc := range map[string]struct {
		fault              func(m map[uint64]*member)
		transfer, campaign []uint64
	}{
		"equal":            {func(map[uint64]*member) {}, []uint64{2, 3, 4}, []uint64{2, 3, 4}},
		"priority":         {func(m map[uint64]*member) { m[4].priority = 1 }, []uint64{4, 2, 3}, []uint64{4, 2, 3}},
		"unfit":            {func(m map[uint64]*member) { m[2].priority, m[2].unfit = 1, true }, []uint64{3, 4, 2}, []uint64{3, 4, 2}},
		"slow":             {func(m map[uint64]*member) { m[2].priority, m[2].sync = 1, 200*ms }, []uint64{3, 4, 2}, []uint64{3, 4, 2}},
		"fewer links":      {func(m map[uint64]*member) { m[2].unreachable[3], m[4].sync = true, 200*ms }, []uint64{4, 2, 3}, []uint64{4, 2, 3}},
		"lagging":          {func(m map[uint64]*member) { m[2].lags = true }, []uint64{3, 4, 2}, []uint64{2, 3, 4}},
		"small difference": {func(m map[uint64]*member) { m[2].sync = 9 * ms }, []uint64{3, 4, 2}, []uint64{2, 3, 4}},
		"no report":        {func(m map[uint64]*member) { m[2].unfit, m[3].noReport = true, true }, []uint64{4, 3, 2}, []uint64{4, 3, 2}},
	} {
		c, ids := newCluster(4), []uint64{4, 3, 2}
		c.m[1].priority = 2
		tc.fault(c.m)
		c.run(10 * time.Second)
		if got := c.m[1].Rank(c.now, ids, c.m[1].state.KeepsUp); !slices.Equal(got, tc.transfer) {
			t.Errorf("%s: the leader ranks %v, want %v", name, got, tc.transfer)
		}
		if got := c.m[4].Rank(c.now, ids, nil); !slices.Equal(got, tc.campaign) {
			t.Errorf("%s: a follower ranks %v, want %v", name, got, tc.campaign)
		}
	}
}
