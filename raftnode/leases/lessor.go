package leases

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/ordered"
	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/lease"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Host is what a Lessor needs of the member that it is on.
type Host interface {
	Standing() Standing
	// Answered is the highest index of which a client may have seen what it does.
	Answered() uint64
	// Send gives a message to the network, which may lose it.
	Send(to uint64, m *peerpb.Message)
	// Schedule asks for a Turn.
	Schedule()
	// NextID returns the id of another command of this member's, and Propose puts commands into the log. An error means that
	// they have to wait.
	NextID() apply.RequestID
	Propose(commands []apply.Command) error
	// Timeout says why a call that started at that time got no answer.
	Timeout(started time.Duration) error
}

// Standing is a member's place in the cluster.
type Standing struct {
	Voters       apply.Voters
	Leader, Term uint64
	DurableTerm  uint64
	Applied      uint64
	Last         uint64 // the end of its Raft log, which need not be committed or durable
	Running      bool   // it takes part in the protocol
	Leads        bool
	Settled      bool // it leads, and has applied an entry of its term
	Impaired     bool // other members may be making progress without it
}

// Config describes a Lessor.
type Config struct {
	Clock env.Clock
	// Self names the member and its boot.
	Self apply.RequestID
	Tick time.Duration
	// Election is the election timeout. Default: ten ticks.
	Election time.Duration
	// Patience is how long a call waits for its response.
	Patience time.Duration
	// Contact reports whether the member is in contact with a quorum. If it is nil, the member always is.
	Contact interface{ HasQuorum() bool }
	// MaxCalls may wait here at once. More end with the error Overloaded.
	MaxCalls   int
	Overloaded error
	Logger     hclog.Logger
	// State lets a leader confirm renewals during a slow apply. If it is nil, they wait for the apply.
	State State
	// KeyBytes returns the total length of the keys attached to a lease. It may be nil.
	KeyBytes func(id int64) int64
	// Checkpoints has the seconds that remain of some leases in the first state that this member opens. It must be empty if the member has
	// run before, because the member may then have confirmed a renewal.
	Checkpoints map[int64]int64
	// ExpiryBytes lowers the memory that the revocations in one entry may need, unless it is 0. A larger lease gets an entry of its own.
	ExpiryBytes int64
}

const (
	defaultElectionTicks = 10

	surveyTicks = 3 // until a survey is sent again
	pageTicks   = 6 // for voters without which too few are certain

	maxAsked        = 4096 // leases in one message, round or page: the bound on the work of one turn
	maxItemsPerCall = 2
)

// Stats counts since boot.
type Stats struct {
	Granted uint64 // by the log, whichever member asked
	Revoked uint64 // expired ones included
	Expired uint64 // by this member as the leader
}

// Lessor is one member's knowledge of leases. All of its methods run on the member's loop.
type Lessor struct {
	cfg   Config
	host  Host
	stats Stats

	clock         leaseClock
	skippedAtSync time.Duration // clock.skipped when the deadlines were last checked against the leader's
	// table is read through get and page, which apply restart.
	table   ordered.Map[int64, *leased]
	restart restart
	// assumed are the ids of those whose deadline may be too late; see leased.
	assumed ordered.Set[int64]
	// late is an index: entries up to it were committed before this member had them, or were in its log at boot. What they
	// grant may have been renewed since.
	late uint64
	// joined is the newest round that this member took part in.
	joined struct{ term, number uint64 }
	// newest is the newest question that came from each member, whether or not this one led then.
	newest map[uint64]questionID

	surveys uint64 // number of the last survey sent
	asking  *survey
	early   *earlySurvey // the last one that waits, if any
	calls   callQueue
	lead    *leading // nil unless this member leads
}

// leased is a lease as the table knows it.
type leased struct {
	id       int64
	ttl      time.Duration
	deadline time.Duration // on the lease clock
	// assumed is 0 when deadline is not before any that this member ever agreed to. Otherwise the member may have forgotten
	// renewals, counts from a later moment to be on the safe side, and lets the leader correct it: by the answer to a
	// survey of this number or a later one.
	assumed uint64
	epoch   uint64 // of the last restart that was applied to it

	// On the leader:
	expiring bool          // its revocation is in the log
	queuedAt time.Duration // its position in the expiry queue
	held     []item        // renewals that wait for the outcome of the revocation
}

// leading is what a member needs while it leads.
type leading struct {
	term    uint64
	page    *survey // of the tables of the others; nil when none is on its way
	next    int64   // the id at which the next page starts
	more    bool    // there is a next page
	settled bool    // all leases are surveyed: deadlines may be acted on

	waiting []item // for the next round
	// deferred items cannot join a round yet. They are examined again when the leader has got further than deferredAt.
	deferred   []item
	deferredAt progress
	unapplied  unapplied
	rounds     []*round // in flight, oldest first
	number     uint64   // of the last round
	items      int      // questions in any place, for the bound

	expiry   expiryQueue
	proposed map[uint64]*leased // counter of the revoking command -> its lease
	window   int                // how many may be proposed at once
}

// New returns a Lessor without leases.
func New(host Host, c Config) *Lessor {
	c.Election = cmp.Or(c.Election, defaultElectionTicks*c.Tick)
	return &Lessor{
		cfg: c, host: host, newest: map[uint64]questionID{},
		clock: leaseClock{steady: steady.New(c.Clock, c.Tick)},
		table: ordered.NewMap[int64, *leased](), assumed: ordered.NewSet[int64](),
	}
}

// Now is the time that leases live by. It leaves out pauses of the process, and time without a quorum.
func (l *Lessor) Now() time.Duration { return l.clock.now() }

// Stats counts since boot.
func (l *Lessor) Stats() Stats { return l.stats }

// Receive takes a message from a peer, if it is about leases.
func (l *Lessor) Receive(from uint64, m *peerpb.Message) {
	switch b := m.GetBody().(type) {
	case *peerpb.Message_LeaseRenew:
		l.takeQuestion(from, b.LeaseRenew)
	case *peerpb.Message_LeaseRenewed:
		l.takeAnswer(from, b.LeaseRenewed)
	case *peerpb.Message_LeaseRound:
		l.joinRound(from, b.LeaseRound)
	case *peerpb.Message_LeaseRoundAck:
		l.roundJoined(from, b.LeaseRoundAck)
	case *peerpb.Message_LeaseSurvey:
		l.answerSurvey(from, b.LeaseSurvey)
	case *peerpb.Message_LeaseTable:
		l.takeTable(from, b.LeaseTable)
	}
}

// MembersChanged lets what a majority confirms be known to a majority of the new members, too. Rounds in flight start again. Other members
// count from a later moment, as after a restart, until the leader has told them what remains.
func (l *Lessor) MembersChanged() {
	if l.lead != nil {
		for _, r := range slices.Backward(l.lead.rounds) {
			l.lead.waiting = append(r.items, l.lead.waiting...)
		}
		l.lead.rounds = nil
	}
	if !l.Settled() { // before its survey, a leader knows no more than a follower
		l.restartAll()
	}
}

// Settled tells whether this member leads and knows what remains of all leases.
func (l *Lessor) Settled() bool { return l.lead != nil && l.lead.settled }

// Applied follows what the log did to leases.
func (l *Lessor) Applied(changes []apply.LeaseChange) {
	now := l.Now()
	for _, c := range changes {
		if !c.Revoked {
			l.add(c.Lease, now, c.Index <= l.late)
			l.stats.Granted++
			continue
		}
		l.stats.Revoked++
		l.assumed.Delete(c.ID)
		if l.lead != nil && l.lead.page != nil {
			l.lead.page.revoked.Insert(c.ID)
		}
		if e, ok := l.table.Delete(c.ID); ok {
			l.dequeue(e)
			l.releaseHeld(e)
		}
	}
}

// CommittedBefore notes that entries up to an index were committed before they came here: they may be of any age.
func (l *Lessor) CommittedBefore(index uint64) { l.late = max(l.late, index) }

// SawEntries notes what a message of the leader's says about the age of the entries in it.
func (l *Lessor) SawEntries(m *raftpb.Message) {
	if es := m.GetEntries(); m.GetType() == raftpb.MsgApp && len(es) > 0 {
		l.CommittedBefore(min(m.GetCommit(), es[len(es)-1].GetIndex()))
	}
}

// LeaderChanged follows who leads. Whatever a former leader had under way does not count any more.
func (l *Lessor) LeaderChanged() {
	s := l.host.Standing()
	if l.lead != nil && (!s.Leads || l.lead.term != s.Term) {
		l.lead.end()
		l.lead = nil
	}
	if s.Leads && l.lead == nil {
		l.lead = &leading{
			term: s.Term, next: math.MinInt64, more: true,
			expiry: newExpiryQueue(), proposed: map[uint64]*leased{}, window: 4 * minExpiring,
		}
	}
	l.asking = nil
	l.stepClock(l.cfg.Clock.Now())
	l.askAssumed(l.cfg.Clock.Now()) // before this leader is lost as well
	l.calls.again()
}

// Turn does what has to wait no longer.
func (l *Lessor) Turn() {
	s := l.host.Standing()
	l.askLeader(s)
	l.answerEarlySurvey(s)
	l.sweep()
	if l.lead == nil {
		return
	}
	if s.Settled {
		l.surveyNext(s)
	}
	l.startRound(s)
}

// Tick looks at whatever is bound in time.
func (l *Lessor) Tick(now time.Duration) {
	l.stepClock(now)
	l.calls.expire(now, l.host.Timeout)
	l.failFast(now)
	l.calls.dropFinished()
	l.retryCalls(now)
	if l.lead != nil {
		l.dropOldItems(now)
		l.retrySurvey(now)
		return
	}
	l.askAssumed(now)
}

// Stop ends all calls with that error.
func (l *Lessor) Stop(err error) { l.calls.failAll(err) }

// add puts a lease into the table that is granted now.
func (l *Lessor) add(g lease.Lease, now time.Duration, assumed bool) {
	e := newLeased(g)
	e.deadline, e.epoch = later(now, e.ttl), l.restart.epoch
	if assumed {
		e.assumed = l.surveys + 1
		l.assumed.Insert(e.id)
	}
	l.table.Set(g.ID, e)
	l.enqueue(e)
}

// renew begins to count the time of a lease anew.
func (l *Lessor) renew(e *leased, now time.Duration) {
	e.deadline = later(now, e.ttl)
	l.certain(e)
}

func (l *Lessor) certain(e *leased) {
	if e.assumed != 0 {
		e.assumed = 0
		l.assumed.Delete(e.id)
	}
}

// end lets go of the leases. Members that asked will ask the next leader.
func (d *leading) end() {
	for _, counter := range slices.Sorted(maps.Keys(d.proposed)) {
		e := d.proposed[counter]
		e.expiring, e.held = false, nil
	}
}

// id is that of a message of this member's.
func (l *Lessor) id(number uint64) *peerpb.RequestID {
	return &peerpb.RequestID{Member: l.cfg.Self.Member, Epoch: l.cfg.Self.Epoch, Counter: number}
}

// owns tells whether an id was made here, since the boot.
func (l *Lessor) owns(id *peerpb.RequestID) bool {
	return id.GetMember() == l.cfg.Self.Member && id.GetEpoch() == l.cfg.Self.Epoch
}

// TTL is what a lease was granted for, in seconds.
func (l *Lessor) TTL(id int64) (seconds int64, found bool) {
	e, found := l.table.Lookup(id)
	if !found {
		return 0, false
	}
	return int64(e.ttl / time.Second), true
}

// Grant identifies one grant of a lease. Two values differ if the lease's ID was reused between them.
type Grant struct{ lease *leased }

// GrantOf returns the grant of a lease as this member has applied it, or the zero Grant if there is no such lease.
func (l *Lessor) GrantOf(id int64) Grant {
	e := l.table.Get(id)
	return Grant{e}
}

// later is t + d, without overflow.
func later(t, d time.Duration) time.Duration {
	if d > math.MaxInt64-t {
		return math.MaxInt64
	}
	return t + d
}
