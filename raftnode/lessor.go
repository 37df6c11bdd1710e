package raftnode

import (
	"math"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/leases"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// lessorHost is the node as its leases see it.
type lessorHost struct{ n *Node }

func (n *Node) newLessor() *leases.Lessor {
	state := lessorState{committedLog{&n.replica}}
	return leases.New(lessorHost{n}, leases.Config{
		Clock: n.env.Clock, Self: n.self, Tick: n.cfg.Tick, Election: n.cfg.electionTimeout(), Patience: n.cfg.requestTimeout(),
		Contact:  lessorHost{n},
		MaxCalls: n.cfg.MaxLeaseCalls, Overloaded: ErrTooManyRequests, Logger: n.logger,
		State: state, KeyBytes: state.keyBytes, ExpiryBytes: int64(unflushedBudget.of(n.cfg.Memory)),
		Checkpoints: n.cfg.LeaseCheckpoints,
	})
}

func (h lessorHost) Standing() leases.Standing {
	n := h.n
	return leases.Standing{
		Voters: n.core.Voters(), Leader: n.leader, Term: n.term, DurableTerm: n.core.DurableTerm(), Applied: n.applied, Last: n.core.LastIndex(),
		Running: n.core.Running(), Leads: n.role == raft.StateLeader, Settled: n.leads() && !n.newLeader(), Impaired: n.progress.impaired(),
	}
}

func (h lessorHost) Answered() uint64                  { return h.n.reads.visibleIndex() }
func (h lessorHost) Send(to uint64, m *peerpb.Message) { h.n.send(to, m) }
func (h lessorHost) HasQuorum() bool                   { return h.n.live.hasQuorum() }
func (h lessorHost) Schedule()                         { h.n.schedule() }
func (h lessorHost) NextID() apply.RequestID           { return h.n.nextID() }

func (h lessorHost) Propose(commands []apply.Command) error {
	return h.n.core.Propose(apply.EncodeBatch(commands))
}

func (h lessorHost) Timeout(started time.Duration) error {
	if h.n.leader == 0 {
		return ErrNoLeader
	}
	return h.n.timeoutError(started)
}

// lessorState is the node's log and applied state as its leases see them.
type lessorState struct{ committedLog }

func (s lessorState) Entry(index uint64) *raftpb.Entry { return s.core.LeaderEntry(index) }

func (s lessorState) Keys(id int64) int {
	keys, _ := s.view.Leases.Held(id)
	return keys.Len()
}

func (s lessorState) keyBytes(id int64) int64 {
	keys, _ := s.view.Leases.Held(id)
	return keys.Bytes()
}

// LeaseStatus is what is known of a lease.
type LeaseStatus struct {
	ID        int64
	Granted   int64 // time to live, in seconds
	Remaining time.Duration
	Keys      []string // in order
	// View is set by a query. In a later view, the ID may belong to another lease.
	View *apply.View
}

// LeaseQuery asks for one lease. Done runs exactly once, on the loop; found is false when there is no such lease.
type LeaseQuery struct {
	ID int64
	// Keys asks for a copy of the keys, which occupies the loop while it is made. [apply.View] has the keys without a copy.
	Keys bool
	Done func(s LeaseStatus, found bool, err error)
}

// CallLease renews a lease for a client, or looks at it.
func (n *Node) CallLease(c *leases.Call) {
	if n.stopped {
		c.Done(0, ErrStopped)
		return
	}
	n.leases.Call(c)
}

// QueryLease reflects everything acknowledged before the call. The leader says what remains of the lease. If the leader says that there
// is no such lease, this node responds at once, and may not have applied the revocation yet.
//
// The granted and the remaining TTL come from different members, and the lease's ID may be reused meanwhile. They describe the same lease if
// this node has the same grant before it asks the leader and after a linearizable read that follows. Otherwise the query starts again.
func (n *Node) QueryLease(q *LeaseQuery) {
	grant := n.leases.GrantOf(q.ID)
	verify := func(remaining time.Duration) {
		n.ReadIndex(&Read{Done: func(v *apply.View, err error) {
			switch ttl, found := n.leases.TTL(q.ID); {
			case err != nil || !found:
				q.Done(LeaseStatus{}, false, err)
			case n.leases.GrantOf(q.ID) != grant:
				n.QueryLease(q)
			default:
				s := LeaseStatus{ID: q.ID, Granted: ttl, Remaining: remaining, View: v}
				if held, _ := v.Leases.Held(q.ID); q.Keys {
					s.Keys = slices.Collect(held.All())
				}
				q.Done(s, true, nil)
			}
		}})
	}
	if grant == (leases.Grant{}) { // this node may be behind
		verify(0)
		return
	}
	n.CallLease(&leases.Call{ID: q.ID, Look: true, Done: func(ms int64, err error) {
		if err != nil || ms == leases.NoLease {
			q.Done(LeaseStatus{}, false, err)
			return
		}
		verify(time.Duration(ms) * time.Millisecond)
	}})
}

// Leases lists what this node knows now, in order of ids. Its deadlines are the leader's, or close to them. The call occupies the loop
// until all leases are copied; a [LeasePage] does not.
func (n *Node) Leases() []LeaseStatus {
	var list []LeaseStatus
	n.leases.Each(func(id, ttl int64, remaining time.Duration) {
		list = append(list, LeaseStatus{ID: id, Granted: ttl, Remaining: remaining})
	})
	return list
}

// LeasePage is a part of the list that [Node.Leases] returns. The zero value comes before the first page.
type LeasePage struct {
	Leases []LeaseStatus
	Last   bool
	next   int64
}

// Next returns the next page of leases. It runs on the loop. A lease that exists from the first page to the last is on exactly one of them.
func (p LeasePage) Next(n *Node) (page LeasePage) {
	from := p.next
	if len(p.Leases) == 0 {
		from = math.MinInt64
	}
	next, more := n.leases.Page(from, func(id, ttl int64, remaining time.Duration) {
		page.Leases = append(page.Leases, LeaseStatus{ID: id, Granted: ttl, Remaining: remaining})
	})
	page.next, page.Last = next, !more
	return page
}
