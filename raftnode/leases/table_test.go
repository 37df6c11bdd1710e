package leases

import (
	"math"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/lease"
)

const manyLeases = 5*maxAsked + 1

func leaseList(count int) (list []lease.Lease) {
	for id := range int64(count) {
		list = append(list, lease.Lease{ID: id + 1, TTL: ttl})
	}
	return list
}

// inSteps calls event until progress returns manyLeases, and fails if one call adds more than a page.
func inSteps(t *testing.T, event func(), progress func() int) {
	t.Helper()
	for before := 0; before < manyLeases; event() {
		now := progress()
		if now-before > maxAsked || now == before && now > 0 {
			t.Fatalf("one event gets from %d to %d of %d leases", before, now, manyLeases)
		}
		before = now
	}
}

func TestRestartTakesAPagePerTurn(t *testing.T) {
	c := newCluster()
	m := c.members[2]
	restarted := func() (count int) {
		for e := range m.table.Values() {
			if e.epoch == m.restart.epoch {
				count++
			}
		}
		return count
	}
	m.AdoptTable(NewTable(leaseList(manyLeases)))
	inSteps(t, m.Turn, restarted)
	c.now += tick
	m.MembersChanged()
	inSteps(t, m.Turn, restarted)

	c.now += tick
	m.MembersChanged()
	if e, _ := m.get(manyLeases); e.deadline != m.Lessor.Now()+ttl*time.Second || e.assumed == 0 {
		t.Errorf("a lease that the sweep has not reached: %+v", e)
	}
}

// soleLeader returns a member with manyLeases that has just been elected as the only voter.
func soleLeader() *member {
	m := newCluster().members[2]
	for _, g := range leaseList(manyLeases) {
		m.Applied([]apply.LeaseChange{{Index: 5, Lease: g}})
	}
	m.standing = Standing{Voters: apply.Voters{2}, Leader: 2, Term: 3, DurableTerm: 3, Applied: 5, Running: true, Leads: true, Settled: true}
	m.LeaderChanged()
	return m
}

// advanceClock lets time pass without the other work of a tick.
func (m *member) advanceClock(d time.Duration) {
	for range d / tick {
		m.c.now += tick
		m.stepClock(m.c.now)
	}
}

func TestSurveyAndExpiryTakeAPagePerTurn(t *testing.T) {
	m := soleLeader()
	m.Turn()
	inSteps(t, m.Turn, m.lead.expiry.Len)
	if !m.Settled() {
		t.Fatal("the survey has not ended")
	}
	m.advanceClock(ttl * time.Second) // all are due, and all were renewed
	for e := range m.table.Values() {
		m.Lessor.renew(e, m.Lessor.Now())
	}
	m.ProposeExpiries()
	inSteps(t, m.ProposeExpiries, func() (requeued int) {
		for range m.lead.expiry.Ascend(due{at: m.Lessor.Now() + 1}) {
			requeued++
		}
		return requeued
	})
	if len(m.commands) > 0 {
		t.Errorf("%d renewed leases expire", len(m.commands))
	}
}

func TestPagesListEveryLeaseOnce(t *testing.T) {
	m, listed := soleLeader(), 0
	next, more := int64(math.MinInt64), true
	inSteps(t, func() {
		if more {
			next, more = m.Page(next, func(id, _ int64, _ time.Duration) {
				if listed++; id != int64(listed) {
					t.Fatalf("lease %d at position %d", id, listed)
				}
			})
		}
	}, func() int { return listed })
	if more {
		t.Error("no last page")
	}
}

func TestExpiryBatchIsBoundedByKeys(t *testing.T) {
	m := soleLeader()
	m.cfg.State = &fakeState{keys: expiryKeys / 2}
	m.c.deliver()
	for range manyLeases / maxAsked {
		m.Turn()
	}
	m.advanceClock(ttl * time.Second)
	if m.ProposeExpiries(); len(m.commands) != 2 {
		t.Errorf("%d revocations in one entry, want 2", len(m.commands))
	}
}

func TestRevokedLeaseLeavesTheExpiryQueue(t *testing.T) {
	m := newCluster().members[1]
	m.Applied([]apply.LeaseChange{{Index: 6, Lease: lease.Lease{ID: 7}, Revoked: true}})
	if queued := m.lead.expiry.Len(); queued != 0 {
		t.Errorf("%d leases are queued", queued)
	}
}

func TestExpiryOutlastsANewTable(t *testing.T) {
	c := newCluster()
	c.pass(ttl*time.Second + tick)
	c.members[1].Adopt([]lease.Lease{{ID: 7, TTL: ttl}})
	response := c.members[2].renew()
	c.deliver()
	if value, err := response(); err == nil {
		t.Errorf("response %d, although the revocation is in the log", value)
	}
}

func TestCheckpointsApplyOnce(t *testing.T) {
	m := newCluster().members[2]
	remaining := func(id int64) time.Duration {
		e, _ := m.get(id)
		return e.deadline - m.Lessor.Now()
	}
	m.cfg.Checkpoints = map[int64]int64{1: 1, 2: math.MaxInt64, 99: 1}
	m.Adopt(leaseList(3))
	if remaining(1) != time.Second || remaining(2) != ttl*time.Second || remaining(3) != ttl*time.Second {
		t.Errorf("the leases have %v, %v and %v left", remaining(1), remaining(2), remaining(3))
	}
	if m.Adopt(leaseList(3)); remaining(1) != ttl*time.Second { // the member may have confirmed a renewal meanwhile
		t.Errorf("after a snapshot, the lease has %v left", remaining(1))
	}
}
