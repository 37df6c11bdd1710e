// Package clusterstatus collects the status of all members over the peer connections, and builds the input of package diagnosis from it.
// `quorumctl doctor`, `quorumctl status` and the web UI show the result. Nothing here needs a leader or a quorum.
package clusterstatus

import (
	"context"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Timeout is how long a member may take to respond to one request for its status.
const Timeout = 700 * time.Millisecond

// Member is the local member. Its methods are safe for concurrent use.
type Member interface {
	// Status and View are cheap.
	Status() raftnode.Status
	View() *apply.View
	// Members lists the members, even if there is no view.
	Members() []apply.Member
	// Account returns this member's status without its history. The caller may modify it.
	Account() *peerpb.Account
	// Load counts the requests since the start.
	Load() *peerpb.Load
	// Busiest lists the key prefixes with the most requests through this member.
	Busiest() []*peerpb.Busy
	// Ask requests the status of a peer.
	Ask(ctx context.Context, member uint64, q *peerpb.TellRequest) (*peerpb.Account, error)
}

// Config has the sources of a [Reporter]. The functions may be nil.
type Config struct {
	Member    Member
	Connected func(peer uint64) bool                 // whether the connection to a peer is up
	Renewals  func(leases []int64) []*peerpb.Renewal // the last keep-alive that this member served for each lease
	LastZone  func(peer uint64) string               // the zone that a peer had when it was last reachable
}

// Reporter reports this member's status, and requests the status of its peers. It is safe for concurrent use.
type Reporter struct {
	cfg     Config
	history *history
}

// New returns a reporter. The caller runs [Reporter.Run].
func New(c Config) *Reporter { return &Reporter{cfg: c, history: newHistory()} }

// Run records the member's events and load until ctx ends.
func (r *Reporter) Run(ctx context.Context) { r.history.run(ctx, r.cfg) }

// Account responds to a request for this member's status.
func (r *Reporter) Account(q *peerpb.TellRequest) *peerpb.Account {
	a := r.history.complete(r.cfg.Member.Account(), q.GetPast())
	if q.GetBusiest() {
		a.Busiest = r.cfg.Member.Busiest()
	}
	if r.cfg.Renewals != nil {
		a.Renewals = r.cfg.Renewals(q.GetLeases())
	}
	return a
}

// Response is one member's result in [Reporter.AskAll].
type Response struct {
	Member  apply.Member
	Account *peerpb.Account // nil if Err is set
	Err     error
}

// AskAll sends q to all members in parallel, including this one, and waits for at most [Timeout].
func (r *Reporter) AskAll(ctx context.Context, q *peerpb.TellRequest) []Response {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	members, self := r.cfg.Member.Members(), r.cfg.Member.Status().MemberID
	responses := make([]Response, len(members))
	var requests sync.WaitGroup
	for i, m := range members {
		responses[i].Member = m
		if m.ID == self {
			requests.Go(func() { responses[i].Account = r.Account(q) })
		} else {
			requests.Go(func() { responses[i].Account, responses[i].Err = r.cfg.Member.Ask(ctx, m.ID, q) })
		}
	}
	requests.Wait()
	return responses
}
