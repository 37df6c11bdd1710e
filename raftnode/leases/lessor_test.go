package leases

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/lease"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

var (
	errOverloaded = errors.New("overloaded")
	errTimeout    = errors.New("timeout")
)

// cluster is three members in memory. Messages arrive when deliver is called, except those to and from members that are cut off.
type cluster struct {
	now     time.Duration
	members []*member // by id, from 1
	network []*peerpb.Message
	cut     uint64
}

// member is a Host, and the clock of its Lessor.
type member struct {
	c *cluster
	*Lessor
	standing Standing
	commands []apply.Command // that it put into the log
	counter  uint64

	scheduled bool // it has asked for a Turn
}

const tick, ttl = 100 * time.Millisecond, 10

// newCluster is led by member 1 in term 2. All members have applied the grant of lease 7.
func newCluster() *cluster {
	c := &cluster{members: []*member{nil}}
	for id := uint64(1); id <= 3; id++ {
		m := &member{c: c, standing: Standing{
			Voters: apply.Voters{1, 2, 3}, Leader: 1, Term: 2, DurableTerm: 2, Applied: 5, Running: true, Leads: id == 1, Settled: id == 1,
		}}
		m.Lessor = New(m, Config{
			Clock: m, Self: apply.RequestID{Member: id, Epoch: 1}, Tick: tick, Patience: 10 * tick, MaxCalls: 2, Overloaded: errOverloaded,
			Logger: hclog.NewNullLogger(),
		})
		c.members = append(c.members, m)
	}
	for _, m := range c.members[1:] {
		m.LeaderChanged()
		m.Applied([]apply.LeaseChange{{Index: 5, Lease: lease.Lease{ID: 7, TTL: ttl}}})
	}
	c.deliver()
	return c
}

func (m *member) Now() time.Duration                 { return m.c.now }
func (m *member) Wall() time.Time                    { return time.Time{} }
func (m *member) After(time.Duration, func()) func() { return func() {} }
func (m *member) Standing() Standing                 { return m.standing }
func (m *member) Answered() uint64                   { return m.standing.Applied }
func (m *member) Schedule()                          { m.scheduled = true }
func (m *member) Timeout(time.Duration) error        { return errTimeout }
func (m *member) Propose(commands []apply.Command) error {
	m.commands = append(m.commands, commands...)
	return nil
}
func (m *member) NextID() apply.RequestID {
	m.counter++
	return apply.RequestID{Member: m.cfg.Self.Member, Epoch: 1, Counter: m.counter}
}

func (m *member) Send(to uint64, msg *peerpb.Message) {
	msg.From, msg.To = m.cfg.Self.Member, to
	m.c.network = append(m.c.network, msg)
}

// deliver takes turns and delivers messages until nothing happens any more.
func (c *cluster) deliver() {
	for {
		for _, m := range c.members[1:] {
			m.Turn()
		}
		if len(c.network) == 0 {
			return
		}
		sent := c.network
		c.network = nil
		for _, m := range sent {
			if m.GetFrom() != c.cut && m.GetTo() != c.cut {
				c.members[m.GetTo()].Receive(m.GetFrom(), m)
			}
		}
	}
}

// pass lets time go by, tick by tick.
func (c *cluster) pass(d time.Duration) {
	for end := c.now + d; c.now < end; {
		c.now += tick
		for _, m := range c.members[1:] {
			m.Tick(c.now)
			m.ProposeExpiries()
		}
		c.deliver()
	}
}

// renew sends a keep-alive of lease 7 through a member.
func (m *member) renew() (answer func() (int64, error)) {
	value, err := int64(-2), errors.New("no answer yet")
	m.Call(&Call{ID: 7, Done: func(v int64, e error) { value, err = v, e }})
	return func() (int64, error) { return value, err }
}

func TestRenewalNeedsAQuorum(t *testing.T) {
	c := newCluster()
	c.cut = 3
	answer := c.members[2].renew()
	c.deliver()
	if value, err := answer(); value != ttl || err != nil {
		t.Errorf("with two of three: %d, %v", value, err)
	}
	c.cut = 1
	answer = c.members[1].renew()
	c.deliver()
	if value, err := answer(); err == nil {
		t.Errorf("a leader that nobody hears confirms %d s", value)
	}
	c.pass(11 * tick)
	if _, err := answer(); !errors.Is(err, errTimeout) {
		t.Errorf("past its patience: %v", err)
	}
}

func TestOnlyTheLeaderEndsLeases(t *testing.T) {
	c := newCluster()
	c.pass(ttl*time.Second - tick)
	if got := c.members[1].commands; len(got) > 0 {
		t.Errorf("revoked before its time: %v", got)
	}
	c.pass(2 * tick)
	if got := c.members[1].commands; len(got) != 1 || got[0].Term != 2 {
		t.Errorf("the leader proposes %v", got)
	}
	if got := slices.Concat(c.members[2].commands, c.members[3].commands); len(got) > 0 {
		t.Errorf("followers propose %v", got)
	}
}

func TestCallsAreBounded(t *testing.T) {
	c := newCluster()
	c.cut = 2
	var answers []func() (int64, error)
	for range 3 {
		answers = append(answers, c.members[2].renew())
	}
	if _, err := answers[2](); !errors.Is(err, errOverloaded) {
		t.Errorf("one too many: %v", err)
	}
	c.members[2].Stop(errTimeout)
	if _, err := answers[0](); !errors.Is(err, errTimeout) {
		t.Errorf("stopped: %v", err)
	}
}

// step delivers the messages in flight once, after a delay. What they cause stays in flight.
func (c *cluster) step(delay time.Duration) {
	sent := c.network
	c.network = nil
	for end := c.now + delay; c.now < end; {
		c.now += tick
		for _, m := range c.members[1:] {
			m.Tick(c.now)
			m.Turn()
		}
	}
	for _, m := range sent {
		c.members[m.GetTo()].Receive(m.GetFrom(), m)
	}
	for _, m := range c.members[1:] {
		m.Turn()
	}
}

func TestLateAcknowledgementConfirms(t *testing.T) {
	c := newCluster()
	response := c.members[1].renew()
	c.members[1].Turn()
	c.step(4 * tick)
	c.step(4 * tick)
	if value, err := response(); value != ttl || err != nil {
		t.Errorf("after one round trip: %d, %v", value, err)
	}
}

// TestWaitingRenewalSurvivesAPause pauses the leader while a renewal waits for the next round. The follower does not repeat it, because
// with recurring pauses each repetition would arrive at the same point.
func TestWaitingRenewalSurvivesAPause(t *testing.T) {
	c := newCluster()
	leader := c.members[1]
	leader.renew()
	answer := c.members[2].renew()
	c.step(0) // the leader starts a round, and the follower sends its renewal
	c.step(0)
	if waiting := len(leader.lead.waiting); waiting != 1 {
		t.Fatalf("%d renewals wait for the next round, want 1", waiting)
	}
	c.now += leader.cfg.Election + tick
	leader.Tick(c.now)
	c.deliver()
	if value, err := answer(); value != ttl || err != nil {
		t.Errorf("after the pause: %d, %v", value, err)
	}
}

func TestLateSurveyResponsesCount(t *testing.T) {
	c := newCluster()
	for _, m := range c.members[1:] {
		m.standing.Term, m.standing.DurableTerm = 3, 3
		m.LeaderChanged()
	}
	leader, follower := c.members[1], c.members[2]
	leader.Turn()
	c.step(4 * tick)
	c.step(4 * tick)
	if !leader.Settled() {
		t.Fatal("the leader has not finished its survey after one round trip")
	}
	follower.MembersChanged()
	c.step(tick)
	c.step(4 * tick)
	c.step(4 * tick)
	if follower.assumed.Len() > 0 {
		t.Error("the follower's deadline is still assumed after one round trip")
	}
}

type contact bool

func (c *contact) HasQuorum() bool { return bool(*c) }

func TestFailFastOnlyWithoutAQuorum(t *testing.T) {
	const short, unknown = 8, 9
	for name, tc := range map[string]struct {
		member uint64
		lease  int64
		ticks  time.Duration // for which the call has waited
		waits  bool          // until the member is impaired
	}{
		"leader":                  {1, 7, 20, false},
		"follower":                {2, 7, 20, true},
		"follower, long wait":     {2, 7, 40, false},
		"follower, short lease":   {2, short, 20, false},
		"follower, unknown lease": {2, unknown, 20, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster()
			c.cut = tc.member
			m, quorum := c.members[tc.member], contact(true)
			m.cfg.Patience, m.cfg.Contact, m.cfg.MaxCalls = 70*tick, &quorum, 100
			m.Applied([]apply.LeaseChange{{Index: 5, Lease: lease.Lease{ID: short, TTL: ttl - 1}}})
			var fast error
			m.Call(&Call{ID: tc.lease, FailFast: true, Done: func(_ int64, err error) { fast = err }})
			held := m.renew()
			if c.pass(tc.ticks * tick); fast != nil {
				t.Fatalf("a slow call fails although the member has a quorum: %v", fast)
			}
			quorum = false
			if c.pass(tick); (fast == nil) != tc.waits {
				t.Errorf("without a quorum: %v", fast)
			}
			m.standing.Impaired = true
			if c.pass(tick); !errors.Is(fast, errTimeout) {
				t.Errorf("on an impaired member: %v", fast)
			}
			c.cut, quorum = 0, true
			c.pass(5 * tick)
			if value, err := held(); value != ttl || err != nil {
				t.Errorf("the other call: %d, %v", value, err)
			}
		})
	}
}
