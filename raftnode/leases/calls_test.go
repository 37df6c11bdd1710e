package leases

import (
	"runtime"
	"testing"
	"weak"
)

func TestFinishedCallIsForgotten(t *testing.T) {
	for name, finish := range map[string]func(*cluster, *member, *Call){
		"answered": func(c *cluster, m *member, call *Call) {
			m.Call(call)
			c.deliver()
		},
		"behind an open call": func(c *cluster, m *member, call *Call) {
			c.cut = 2
			m.renew()
			c.deliver()
			c.cut = 0
			m.Call(call)
			c.deliver()
		},
		"timed out without a leader": func(c *cluster, m *member, call *Call) {
			m.standing.Leader = 0
			m.Call(call)
			c.pass(m.cfg.Patience)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, results := newCluster(), 0
			call := &Call{ID: 7, Done: func(int64, error) { results++ }}
			if finish(c, c.members[2], call); results != 1 || call.Done != nil {
				t.Errorf("%d results; the call keeps its callback: %t", results, call.Done != nil)
			}
			gone := weak.Make(call)
			c.pass(tick)
			if runtime.GC(); gone.Value() != nil {
				t.Error("the call is still in memory after a tick")
			}
			runtime.KeepAlive(c)
		})
	}
}

// The leader's rate of renewals does not depend on the round trip, and each of them still needs a quorum.
func TestFullRoundsDoNotWait(t *testing.T) {
	const calls = 3 * maxAsked
	c, confirmed := newCluster(), 0
	leader := c.members[1]
	leader.cfg.MaxCalls = calls
	for range calls {
		leader.Call(&Call{ID: 7, Done: func(value int64, err error) {
			if value == ttl && err == nil {
				confirmed++
			}
		}})
	}
	for leader.scheduled {
		leader.scheduled = false
		leader.Turn()
	}
	if c.step(0); confirmed != 0 {
		t.Errorf("%d renewals are confirmed before a follower has responded", confirmed)
	}
	if c.step(0); confirmed != calls {
		t.Errorf("%d of %d renewals are confirmed after one round trip", confirmed, calls)
	}
}
