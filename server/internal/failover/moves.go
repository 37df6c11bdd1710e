package failover

import (
	"context"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// holdElections is for how many election timeouts a move delays compactions. Streams end during the first, and resume during the others.
const holdElections = 3

// Moves keeps compactions from overtaking the watches that move to another member.
//
// A member asks a majority of the voters before it moves watches, and before it proposes a compaction. Some voter gets both requests. It
// either reports the compaction to the member that moves, or delays the compaction. So a silent minority delays nothing, and a member
// in a minority moves nothing. Its clients may be on its side of a partition, where they would find no other member.
type Moves struct {
	Node interface {
		Status() raftnode.Status
		View() *apply.View
	}
	ElectionTimeout time.Duration
	// AskMajority returns the results of Respond on a majority of the voters, or nil if ctx ends first.
	AskMajority func(ctx context.Context, r *peerpb.PingRequest) []*peerpb.PingResponse

	asking sync.Mutex // lets the streams of an eviction share one request
	asked  time.Time
	permit Permit

	mu          sync.Mutex
	announced   int64     // the highest revision at which a member has been about to compact
	heldUntil   time.Time // when the watches that any member has moved will have resumed
	loginsUntil time.Time // see ExpectsLogin
}

// A Permit allows watches to move. The zero value has expired.
type Permit struct {
	Expires time.Time
	// Compacted is an upper bound of all members' compact revisions until the watches have resumed.
	Compacted int64
	// UsersCurrent is set if no voter of the majority had newer users or roles than this member.
	UsersCurrent bool
}

// Respond handles the request of any member, including this one. It delays an announced compaction while watches move.
func (m *Moves) Respond(ctx context.Context, r *peerpb.PingRequest) *peerpb.PingResponse {
	m.mu.Lock()
	m.announced = max(m.announced, r.GetCompactRevision())
	if r.GetMovesWatches() {
		m.heldUntil = time.Now().Add(holdElections * m.ElectionTimeout)
	}
	announced, heldUntil := m.announced, m.heldUntil
	m.mu.Unlock()
	if r.GetCompactRevision() > 0 {
		held, cancel := context.WithDeadline(ctx, heldUntil)
		defer cancel()
		<-held.Done()
	} else if v := m.Node.View(); v != nil && m.Node.Status().Ready {
		return &peerpb.PingResponse{ResumableRevision: max(announced, v.KV.CompactRevision()) + 1, AuthRevision: v.Auth.Revision}
	}
	return &peerpb.PingResponse{}
}

// AnnounceCompaction returns when a compaction may be proposed. It leaves a quarter of the caller's time for the compaction itself.
func (m *Moves) AnnounceCompaction(ctx context.Context, revision int64) {
	limit := (holdElections + 1) * m.ElectionTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/4*3)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	m.AskMajority(ctx, &peerpb.PingRequest{CompactRevision: revision})
}

// Begin returns the permit for an evicted stream. It waits for up to one election timeout.
func (m *Moves) Begin() Permit {
	m.asking.Lock()
	defer m.asking.Unlock()
	if time.Since(m.asked) >= m.ElectionTimeout && m.Node.Status().Redirects {
		m.permit = m.ask()
		m.asked = time.Now()
	}
	return m.permit
}

func (m *Moves) ask() Permit {
	start := time.Now()
	p := Permit{Expires: start.Add(m.ElectionTimeout), UsersCurrent: true}
	ctx, cancel := context.WithDeadline(context.Background(), p.Expires)
	defer cancel()
	responses := m.AskMajority(ctx, &peerpb.PingRequest{MovesWatches: true})
	v := m.Node.View()
	if responses == nil || v == nil || !m.Node.Status().Redirects {
		return Permit{}
	}
	for _, r := range responses {
		if r.GetResumableRevision() == 0 {
			return Permit{}
		}
		p.Compacted = max(p.Compacted, r.GetResumableRevision()-1)
		p.UsersCurrent = p.UsersCurrent && r.GetAuthRevision() <= v.Auth.Revision
	}
	if p.UsersCurrent {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.loginsUntil = start.Add(holdElections * m.ElectionTimeout)
	}
	return p
}

// ExpectsLogin reports whether a login may belong to a moved watch that has returned because its client has no other endpoint. A
// linearizable read would last as long as the fault, and outlast the delay of compactions. Such a login therefore uses this member's
// users, which a majority has just confirmed. If the password has changed since, each member that has applied the change rejects the token.
func (m *Moves) ExpectsLogin(ctx context.Context) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, limited := ctx.Deadline()
	return time.Now().Before(m.loginsUntil) && !limited && FromGoClient(ctx) && RequiresLeader(ctx) && m.Node.Status().Redirects
}
