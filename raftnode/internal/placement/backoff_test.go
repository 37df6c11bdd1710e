package placement

import (
	"testing"
	"time"
)

func TestBackoffGrowsAndExpires(t *testing.T) {
	c := newCluster(3)
	for attempts, want := range []int{0, 1, 2, 3, 4, 5, 5} {
		if got := c.m[1].Backoff(c.now + 9*time.Minute); got != want {
			t.Errorf("the backoff after %d attempts is %d, want %d", attempts, got, want)
		}
		c.m[1].GaveWay(c.now)
	}
	if got := c.m[1].Backoff(c.now + 11*time.Minute); got != 0 {
		t.Errorf("the backoff after 11 minutes is %d", got)
	}
}

func TestDrillIsForgiven(t *testing.T) {
	for name, tc := range map[string]struct {
		informed []uint64
		since    time.Duration // between the drill and the election
		losses   int
	}{
		"no drill":              {nil, 0, 1},
		"all members know":      {[]uint64{1, 2, 3}, 0, 0},
		"only the leader knows": {[]uint64{1}, 0, 0},
		"only a follower knows": {[]uint64{3}, 0, 0},
		"an earlier drill":      {[]uint64{1, 2, 3}, 10 * time.Second, 1},
	} {
		c := newCluster(3)
		for _, drill := range []bool{true, false} {
			for _, id := range tc.informed {
				c.m[id].drill = drill
			}
			c.run(time.Second)
		}
		c.run(tc.since)
		c.m[1].GaveWay(c.now)
		c.elect(2)
		c.run(3 * time.Second)
		if losses, backoff := c.m[2].countLosses(1, 0), c.m[1].Backoff(c.now); losses != tc.losses || backoff != tc.losses {
			t.Errorf("%s: the former leader has %d losses and backoff %d, want %d", name, losses, backoff, tc.losses)
		}
	}
}

func TestSlownessInDrillIsForgotten(t *testing.T) {
	for _, drill := range []bool{false, true} {
		c := newCluster(3)
		m := c.m[1]
		m.sync, m.drill = 500*ms, drill
		c.run(20 * time.Second)
		m.sync, m.drill = ms, false
		c.run(20 * time.Second)
		if latency := time.Duration(m.report.LatencyNs); c.leader == 1 || (latency < slowFloor) != drill {
			t.Errorf("drill=%t: member %d leads, and member 1 reports %v", drill, c.leader, latency)
		}
	}
}
