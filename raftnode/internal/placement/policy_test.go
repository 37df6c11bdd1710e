package placement

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/raftnode/internal/peers"
	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const ms = time.Millisecond

type member struct {
	*Policy
	report *peerpb.Report
	// sync and delay are the durations of its WAL writes and of pings to it. load is added to delay while it leads.
	sync, delay, load              time.Duration
	noReport, unfit, lags, ignores bool
	drill, sendsSnapshot           bool
	unreachable                    map[uint64]bool
	priority                       uint32
}

// cluster runs the policies of all members on a fake clock. Member 1 leads first.
type cluster struct {
	now          time.Duration
	voters       apply.Voters
	m            map[uint64]*member
	leader, term uint64
	attempts     []time.Duration
}

func newCluster(size uint64) *cluster {
	c := &cluster{m: map[uint64]*member{}, leader: 1, term: 2}
	for id := uint64(1); id <= size; id++ {
		c.voters = append(c.voters, id)
		c.m[id] = &member{Policy: c.newPolicy(id), sync: ms, delay: ms, unreachable: map[uint64]bool{}}
	}
	c.run(10 * time.Second)
	return c
}

func (c *cluster) newPolicy(id uint64) *Policy {
	return NewPolicy(id, peers.New(id, time.Second, func() steady.Time { return steady.Time(c.now) }, func(uint64) uint64 { return 0 }))
}

func (c *cluster) elect(id uint64) { c.leader, c.term = id, c.term+1 }

func (c *cluster) run(d time.Duration) {
	for range d / time.Second {
		c.now += time.Second
		for _, id := range c.voters {
			c.step(id, c.m[id])
		}
		lead := c.m[c.leader]
		if target, _ := lead.Choose(c.now); target != 0 {
			if c.attempts = append(c.attempts, c.now); c.m[target].ignores {
				lead.Failed(c.now, target)
			} else {
				c.elect(target)
			}
		}
	}
}

func (c *cluster) step(id uint64, m *member) {
	for _, to := range c.voters {
		delay := c.m[to].delay
		if to == c.leader {
			delay += c.m[to].load
		}
		if to != id && !m.unreachable[to] {
			m.peers.Pinged(c.now, to, delay, c.m[to].report)
		}
	}
	m.Synced(m.sync)
	m.report = m.Observe(c.now, State{
		Leader: c.leader, Term: c.term, Voters: c.voters, Priority: m.priority, CanLead: !m.unfit, Drill: m.drill,
		SendsSnapshot: m.sendsSnapshot, KeepsUp: func(id uint64) bool { return !c.m[id].lags },
	})
	if m.noReport {
		m.report = nil
	}
}

func TestChoiceOfLeader(t *testing.T) {
	for name, tc := range map[string]struct {
		fault func(c *cluster)
		want  uint64
	}{
		"no fault":             {func(*cluster) {}, 1},
		"outgoing link":        {func(c *cluster) { c.m[1].unreachable[2] = true }, 3},
		"incoming link":        {func(c *cluster) { c.m[2].unreachable[1] = true }, 3},
		"followers' link":      {func(c *cluster) { c.m[2].unreachable[3] = true }, 1},
		"follower down":        {func(c *cluster) { c.m[1].unreachable[2], c.m[3].unreachable[2] = true, true }, 1},
		"link without report":  {func(c *cluster) { c.m[1].unreachable[2], c.m[2].noReport = true, true }, 3},
		"links before speed":   {func(c *cluster) { c.m[1].unreachable[2], c.m[3].sync = true, 500*ms }, 3},
		"slow disk":            {func(c *cluster) { c.m[1].sync, c.m[2].sync = 150*ms, 9*ms }, 3},
		"slow responses":       {func(c *cluster) { c.m[1].delay = 200 * ms }, 2},
		"slowed by a snapshot": {func(c *cluster) { c.m[1].load, c.m[1].sendsSnapshot = 200*ms, true }, 1},
		"below the floor":      {func(c *cluster) { c.m[1].sync = 90 * ms }, 1},
		"all slow":             {func(c *cluster) { c.m[1].sync, c.m[2].sync, c.m[3].sync = 600*ms, 200*ms, 200*ms }, 1},
		"one distant follower": {func(c *cluster) { c.m[2].delay = 300 * ms }, 1},
		"unfit or lagging":     {func(c *cluster) { c.m[1].sync, c.m[2].unfit, c.m[3].lags = 500*ms, true, true }, 1},
		"no reports":           {func(c *cluster) { c.m[1].sync, c.m[2].noReport, c.m[3].noReport = 500*ms, true, true }, 1},
		"slow writes, then idle": {func(c *cluster) {
			c.m[1].sync = 500 * ms
			c.run(2 * time.Second)
			c.m[1].sync = 0
		}, 1},
	} {
		c := newCluster(3)
		tc.fault(c)
		if c.run(2 * time.Minute); c.leader != tc.want || len(c.attempts) > 1 {
			t.Errorf("%s: member %d leads after transfers at %v, want member %d", name, c.leader, c.attempts, tc.want)
		}
	}
}

func TestBackoff(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		c := newCluster(3)
		c.m[1].unreachable[2], c.m[3].ignores = true, !crashes
		for c.now < time.Hour {
			if c.run(time.Second); c.leader == 3 {
				c.run(time.Second)
				c.m[3].Policy = c.newPolicy(3)
				c.elect(1)
			}
		}
		if len(c.attempts) != 4 {
			t.Fatalf("crashes=%t: transfers at %v, want four", crashes, c.attempts)
		}
		for i, least := range []time.Duration{30 * time.Second, 5 * time.Minute, 30 * time.Minute} {
			if c.attempts[i+1]-c.attempts[i] < least {
				t.Errorf("crashes=%t: transfers at %v", crashes, c.attempts)
			}
		}
	}
}

func TestManualTransfer(t *testing.T) {
	moveToSlow := func() *cluster {
		c := newCluster(3)
		c.m[2].sync = 500 * ms
		c.m[1].Requested(c.term, 2)
		c.m[2].Hold(c.now, c.term+1)
		c.elect(2)
		return c
	}
	c := moveToSlow()
	c.run(ManualHold - time.Second)
	c.m[2].Hold(c.now, c.term)
	if c.run(ManualHold - time.Second); c.leader != 2 {
		t.Errorf("the transfer was undone at %v", c.attempts)
	}
	if c.run(10 * time.Second); c.leader == 2 {
		t.Error("the slow member still leads after the hold")
	}
	c = moveToSlow()
	c.m[2].unreachable[3] = true
	if c.run(15 * time.Second); c.leader != 1 {
		t.Error("a broken link did not return leadership within the shortest waiting period")
	}
}

func TestPauseRestartsWaitingPeriod(t *testing.T) {
	c := newCluster(3)
	c.m[1].sync = 500 * ms
	c.run(3 * time.Second)
	c.now += time.Minute
	if c.run(3 * time.Second); c.leader != 1 {
		t.Error("the time of a pause counted as waiting")
	}
}

func TestStableConditionsCauseNoCycle(t *testing.T) {
	testkit.RunSeeds(t, testkit.Size(10, 50), func(t *testing.T, rng *rand.Rand) {
		c := newCluster(3 + 2*rng.Uint64N(2))
		random := func() time.Duration { return ms << rng.IntN(10) }
		for _, id := range c.voters {
			m := c.m[id]
			m.sync, m.delay, m.load = random()/8, random()/8, random()
			m.unreachable[1+rng.Uint64N(15)] = true
		}
		c.run(30 * time.Minute)
		settled := len(c.attempts)
		if c.run(2 * lossMemory); len(c.attempts) > settled {
			t.Errorf("leadership keeps moving, at %v", c.attempts)
		}
	})
}

func TestPriorities(t *testing.T) {
	for name, tc := range map[string]struct {
		fault func(c *cluster)
		want  uint64
		why   string
	}{
		"no fault":            {func(*cluster) {}, 3, ""},
		"a distant member":    {func(c *cluster) { c.m[3].delay = 60 * ms }, 3, ""},
		"all slow":            {func(c *cluster) { c.m[1].sync, c.m[2].sync, c.m[3].sync = 200*ms, 200*ms, 300*ms }, 3, ""},
		"slow disk":           {func(c *cluster) { c.m[3].sync = 150 * ms }, 2, slow},
		"slower than a third": {func(c *cluster) { c.m[2].sync, c.m[3].sync = 60*ms, 150*ms }, 2, slow},
		"unfit":               {func(c *cluster) { c.m[3].unfit = true }, 2, behind},
		"lagging":             {func(c *cluster) { c.m[3].lags = true }, 2, behind},
		"broken link":         {func(c *cluster) { c.m[3].unreachable[2] = true }, 1, fewerLinks},
		"chosen by hand":      {func(c *cluster) { c.m[1].Hold(c.now, c.term) }, 1, held},
		"no report":           {func(c *cluster) { c.m[3].noReport = true }, 2, ""},
		"frozen after a report": {func(c *cluster) {
			c.run(2 * time.Second)
			c.m[1].unreachable[3], c.m[2].unreachable[3] = true, true
		}, 2, ""},
	} {
		c := newCluster(3)
		c.m[2].priority, c.m[3].priority = 1, 2
		tc.fault(c)
		c.run(5 * time.Minute)
		if why := c.m[c.leader].Preferred.Reason; c.leader != tc.want || len(c.attempts) > 1 || why != tc.why {
			t.Errorf("%s: member %d leads after transfers at %v, and says %q; want member %d and %q", name, c.leader, c.attempts, why, tc.want, tc.why)
		}
	}
}

func TestPreferredMemberThatIsSlowOnlyAsTheLeader(t *testing.T) {
	c := newCluster(3)
	c.m[3].priority, c.m[3].load = 1, 500*ms
	c.run(time.Hour)
	settled := len(c.attempts)
	if c.run(time.Hour); len(c.attempts)-settled > 2*4 {
		t.Errorf("it was tried more than four times in an hour: transfers at %v", c.attempts)
	}
	c.m[3].load = 0
	if c.run(31 * time.Minute); c.leader != 3 {
		t.Errorf("member %d leads half an hour after the fault has ended", c.leader)
	}
}

func TestPrioritiesCauseNoCycle(t *testing.T) {
	testkit.RunSeeds(t, testkit.Size(10, 50), func(t *testing.T, rng *rand.Rand) {
		c := newCluster(3 + 2*rng.Uint64N(2))
		for range 5 { // the last conditions stay
			for _, id := range c.voters {
				m := c.m[id]
				m.sync, m.delay, m.priority = ms<<rng.IntN(9), ms<<rng.IntN(8), rng.Uint32N(3)
				m.unreachable = map[uint64]bool{1 + rng.Uint64N(15): true}
			}
			c.run(time.Duration(rng.IntN(60)) * time.Second)
		}
		c.run(2 * lossMemory)
		settled := len(c.attempts)
		if c.run(lossMemory + time.Minute); len(c.attempts) > settled {
			t.Errorf("leadership keeps moving, at %v", c.attempts)
		}
	})
}

func TestDistantTieBreakerIsNotPenalized(t *testing.T) {
	c := newCluster(3)
	c.m[1].delay, c.m[2].priority, c.m[3].priority = 150*ms, 2, 1
	c.run(time.Minute)
	c.m[2].unreachable[3] = true
	if c.run(12 * time.Second); c.leader != 1 || len(c.attempts) != 2 {
		t.Errorf("member %d leads after transfers at %v, want the tie-breaker within its first waiting period", c.leader, c.attempts)
	}
}

func TestCongestedLeaderWhosePingsFail(t *testing.T) {
	for _, heard := range []bool{true, false} {
		c := newCluster(3)
		lead, target := c.m[1], uint64(0)
		c.now += 4 * time.Second
		for range 5 {
			if c.now += time.Second; heard {
				lead.peers.Received(c.now, &peerpb.Message{From: 2})
			}
			lead.Observe(c.now, State{Leader: 1, Term: c.term, Voters: c.voters, Congested: true})
			target, _ = lead.Choose(c.now)
		}
		if (target == 2) != heard {
			t.Errorf("messages from member 2 arrive: %t, and the leader chooses member %d", heard, target)
		}
	}
}

// The followers' pings to the congested leader fail, so their reports list no link to it.
func TestCongestedLeaderExcusesLostLink(t *testing.T) {
	c := newCluster(3)
	lead := c.m[1]
	for range 3 {
		c.now += time.Second
		for _, id := range c.voters[1:] {
			lead.peers.Pinged(c.now, id, 700*ms, &peerpb.Report{Term: c.term, CanLead: true, Links: []uint64{2, 3}, LatencyNs: int64(ms)})
		}
		lead.Observe(c.now, State{Leader: 1, Term: c.term, Voters: c.voters, Congested: true})
	}
	if target, _ := lead.Choose(c.now); target != 2 {
		t.Errorf("the leader chooses member %d, want member 2", target)
	}
}

// All links become slow at once. The followers look faster only until their next reports arrive.
func TestCongestedLeaderAwaitsNewReport(t *testing.T) {
	const roundTrip = 2 * time.Second
	c := newCluster(3)
	lead, start := c.m[1], c.now
	for c.now < start+10*time.Second {
		if c.now += 250 * ms; (c.now-start)%(time.Second+roundTrip) == 0 {
			for _, id := range c.voters[1:] {
				lead.peers.Pinged(c.now, id, roundTrip, &peerpb.Report{Term: c.term, CanLead: true, Links: c.voters, LatencyNs: int64(roundTrip)})
			}
		}
		lead.Observe(c.now, State{Leader: 1, Term: c.term, Voters: c.voters, Congested: true})
		if target, _ := lead.Choose(c.now); target != 0 {
			t.Fatalf("after %v, the leader resigns for member %d", c.now-start, target)
		}
	}
}
