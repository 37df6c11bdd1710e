package load

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// turn is how long a contender keeps the lock.
const turn = 500 * time.Millisecond

// A contender competes for etcd's mutex through one member, and makes fenced writes while it holds the lock. Like an application that has
// missed the end of its session, it keeps writing until a write is rejected.
type contender struct {
	load   *Load
	client int
	target Target
	writes int
}

// steering lets the drill decide who holds the lock when a fault begins.
type steering struct {
	preferred atomic.Pointer[string] // a member's name, or nil
	holder    atomic.Pointer[string] // the member that has last accepted a fenced write, until its contender unlocks
}

// PreferHolder makes the contender of a member keep the lock once it has it, until release is called. The others pass the lock on quickly.
func (l *Load) PreferHolder(member string) (release func()) {
	l.lock.preferred.Store(&member)
	return func() { l.lock.preferred.CompareAndSwap(&member, nil) }
}

// Holds reports whether the contender of a member is making fenced writes.
func (l *Load) Holds(member string) bool {
	holder := l.lock.holder.Load()
	return holder != nil && *holder == member
}

func (c *contender) run(ctx context.Context) {
	for ctx.Err() == nil {
		c.contend(ctx)
		wait(ctx, max(shortPace, c.load.Interval()))
	}
}

// contend takes turns within one session, until a request fails or the session is lost.
func (c *contender) contend(ctx context.Context) {
	granting, cancelGrant := context.WithTimeout(ctx, c.load.cfg.Timeout)
	defer cancelGrant()
	lease, err := c.target.Client.Grant(granting, int64(c.load.cfg.LeaseTTL/2/time.Second))
	if err != nil {
		return
	}
	defer c.revoke(lease.ID)

	// A failed Lock deletes its key with the context of the client, so the mutex needs a client that ends with the session.
	contending, stop := context.WithCancel(ctx)
	defer stop()
	client := clientv3.NewCtxClient(contending)
	client.KV, client.Lease, client.Watcher = c.target.Client.KV, c.target.Client.Lease, c.target.Client.Watcher
	session, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID))
	if err != nil {
		return
	}
	defer session.Orphan()
	context.AfterFunc(session.Ctx(), stop)
	mutex := concurrency.NewMutex(session, c.load.cfg.Transactions+"lock")
	for c.takeTurn(ctx, session, mutex) {
	}
}

func (c *contender) revoke(id clientv3.LeaseID) {
	ctx, cancel := context.WithTimeout(context.Background(), c.load.probeTimeout())
	defer cancel()
	_, _ = c.target.Client.Revoke(ctx, id) // otherwise it expires
}

func (c *contender) takeTurn(ctx context.Context, session *concurrency.Session, mutex *concurrency.Mutex) (ok bool) {
	op := &history.Op{Client: c.client, Member: c.target.Name, Kind: history.Lock, Key: c.load.cfg.Transactions + "lock"}
	c.load.rec.Begin(op)
	if mutex.Lock(session.Ctx()) != nil {
		return false
	}
	isOwner := mutex.IsOwner()
	op.Outcome, op.Revision, op.Expected = history.OK, mutex.Header().Revision, isOwner.GetCompare().GetCreateRevision()
	c.load.rec.EndTransaction(op)
	if !c.hold(ctx, isOwner, op.Expected) {
		return false
	}
	unlocking, cancel := context.WithTimeout(ctx, c.load.cfg.Timeout)
	defer cancel()
	return mutex.Unlock(unlocking) == nil
}

// hold returns false if the lock was lost, or the load has stopped.
func (c *contender) hold(ctx context.Context, isOwner clientv3.Cmp, token int64) bool {
	name, began := c.target.Name, time.Now()
	defer c.load.lock.holder.CompareAndSwap(&name, nil)
	var accepted bool
	for due := began; ; {
		preferred := c.load.lock.preferred.Load()
		if preferred != nil && *preferred == name {
			began = time.Now()
		}
		if !time.Now().Before(due) {
			op := c.write(isOwner, token)
			if accepted = op.Applied; !accepted && op.Outcome == history.OK {
				return false
			}
			if accepted && time.Since(began) >= turn {
				return true
			}
			due = time.Now().Add(c.load.pace(c.writes, 4) - shortPace)
		}
		if accepted {
			c.load.lock.holder.Store(&name)
			if preferred != nil && *preferred != name {
				return true
			}
		}
		if !wait(ctx, shortPace) {
			return false
		}
	}
}

func (c *contender) write(isOwner clientv3.Cmp, token int64) *history.Op {
	c.writes++
	op := &history.Op{Client: c.client, Member: c.target.Name, Kind: history.Fenced, Key: c.load.cfg.Transactions + "guarded", Expected: token}
	response := c.load.commit(c.target, op, []clientv3.Cmp{isOwner}, clientv3.OpPut(op.Key, strconv.FormatInt(token, 10), clientv3.WithPrevKV()))
	if op.Applied && len(response.Responses) > 0 {
		op.Found = string(response.Responses[0].GetResponsePut().GetPrevKv().GetValue())
	}
	c.load.rec.EndTransaction(op)
	return op
}
