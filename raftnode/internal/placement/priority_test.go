package placement

import (
	"testing"
	"time"
)

// preferringThird returns a cluster whose first leader has just given way to the priority of member 3.
func preferringThird(t *testing.T) *cluster {
	c := newCluster(3)
	c.m[3].priority = 1
	if c.run(15 * time.Second); c.leader != 3 {
		t.Fatalf("member %d leads", c.leader)
	}
	return c
}

func TestPreferredMemberReturnsAfterPassingSlowness(t *testing.T) {
	c := preferringThird(t)
	c.m[3].sync = 500 * ms
	if c.run(time.Minute); c.leader == 3 {
		t.Fatal("the slow member still leads")
	}
	c.m[3].sync = ms
	if c.run(5 * time.Minute); c.leader != 3 {
		t.Errorf("member %d leads after transfers at %v", c.leader, c.attempts)
	}
}

func TestGivingWayToPriorityIsNoLoss(t *testing.T) {
	c := preferringThird(t)
	c.m[3].unreachable[2] = true
	if c.run(15 * time.Second); c.leader != 1 {
		t.Errorf("member %d leads after transfers at %v, want member 1 within its first waiting period", c.leader, c.attempts)
	}
}

func TestPreferredMemberWaitsAfterLosingAnElection(t *testing.T) {
	c := preferringThird(t)
	c.elect(2)
	if c.run(25 * time.Second); c.leader != 2 {
		t.Errorf("member %d leads after transfers at %v, want member 2 until the second waiting period has passed", c.leader, c.attempts)
	}
}
