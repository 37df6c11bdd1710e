package leases

import (
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/lease"
)

// A lease ID is reused while a new leader waits for the responses to its survey. Those describe the old lease, and must not extend the new one.
func TestSurveyIgnoresAReusedID(t *testing.T) {
	c := newCluster()
	for _, m := range c.members[1:] {
		m.standing.Term, m.standing.DurableTerm = 3, 3
		m.LeaderChanged()
	}
	leader := c.members[1]
	leader.Turn()
	surveys := c.network
	c.network = nil
	for _, m := range surveys {
		c.members[m.GetTo()].Receive(m.GetFrom(), m)
	}
	if len(c.network) == 0 {
		t.Fatal("no response to the survey is in flight")
	}

	const shortTTL = 2
	for _, m := range c.members[1:] {
		m.Applied([]apply.LeaseChange{
			{Index: 6, Lease: lease.Lease{ID: 7}, Revoked: true},
			{Index: 7, Lease: lease.Lease{ID: 7, TTL: shortTTL}},
		})
	}
	c.deliver()

	c.pass(shortTTL*time.Second - tick)
	if len(leader.commands) > 0 {
		t.Errorf("the new lease expired before its TTL: %v", leader.commands)
	}
	c.pass(2 * tick)
	if len(leader.commands) != 1 {
		t.Errorf("the leader proposed %d expiries after the new lease's TTL, want 1", len(leader.commands))
	}
}
