// Package load is the clients of a drill: they put, read, swap and delete a few keys that all share, follow them with
// watches, keep leases alive, compete for a lock and move amounts between accounts, on every member, the struck ones too. What they ask
// and are told goes to a [Recorder].
//
// Invariant: nobody waits for ever. Every request has a time limit, and after Stop no goroutine of the package is left.
package load

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// Target is a member that is asked, by a client of its own that asks nobody else.
type Target struct {
	Name   string
	ID     uint64 // optional
	Client *clientv3.Client
}

// Config describes the load. All fields are required but those that say otherwise.
type Config struct {
	Targets []Target
	Cluster uint64 // optional: the ID that the targets had at the start
	Prefix  string // of all keys
	// Clients is the number of clients: one half stays with one member each, the other half moves on when a member fails.
	// Besides, each member is probed by clients of one kind of request each, with a shorter timeout: they find out
	// what a member does that can do little.
	Clients int
	// Interval is the time between two requests of a client, as long as answers come faster.
	Interval time.Duration
	Timeout  time.Duration // of one request
	// Leases is how many there are, LeaseTTL how long they live when nobody renews them.
	Leases   int
	LeaseTTL time.Duration
	Seed     uint64
	// UnknownRestarts says that the history may lack starts of members. Each connection then counts as another process.
	UnknownRestarts bool
	// Receipts is optional: the prefix, outside Prefix, of the keys that account for the writes. See [history.Receipt].
	Receipts string
	// Transactions is optional: the prefix, outside Prefix, of the lock and the accounts. See [history.History.Transactions].
	Transactions string
	// Misrouted is optional. It is called when a target's endpoint responds with the ID of another target.
	Misrouted func(error)
}

const (
	keys = 24
	// standBack is how long a client waits after an error, lest it hammer on a member that is down.
	standBack = 50 * time.Millisecond
	// giveUp is how long a client that moves from member to member tries one request.
	giveUp = 10 * time.Second
	// hopEvery is about how long the watcher that changes members stays with one.
	hopEvery = 5 * time.Second
	// pollEvery is how often each member is asked for its status.
	pollEvery = 100 * time.Millisecond
)

// Load is a running load.
type Load struct {
	cfg      Config
	rec      *Recorder
	requests sync.WaitGroup // those who write
	watchers sync.WaitGroup
	pollers  sync.WaitGroup

	stopRequests, stopWatchers, stopPollers context.CancelFunc
	following                               []*watcher
	otherCluster                            atomic.Uint64

	interval, lastClient atomic.Int64
	lock                 steering
}

// Start lets the clients run.
func Start(cfg Config, rec *Recorder) *Load {
	l := &Load{cfg: cfg, rec: rec}
	l.SetInterval(cfg.Interval)
	l.lastClient.Store(int64(cfg.Clients + cfg.Leases + 3*len(cfg.Targets)))
	background := context.Background()
	var requests, watches, polls context.Context
	requests, l.stopRequests = context.WithCancel(background)
	watches, l.stopWatchers = context.WithCancel(background)
	polls, l.stopPollers = context.WithCancel(background)
	for i := range cfg.Clients {
		c := &client{
			load: l, id: i + 1, member: i / 2 % len(cfg.Targets), roams: i%2 == 1, timeout: cfg.Timeout, rng: l.rng(1, i),
			seen: map[string]int64{},
		}
		l.requests.Go(func() { c.run(requests) })
	}
	for i := range cfg.Targets {
		for n, kind := range []history.Kind{history.Stale, history.Get, history.Put} {
			id := cfg.Clients + cfg.Leases + 3*i + n + 1
			c := &client{load: l, id: id, member: i, only: kind, timeout: l.probeTimeout(), rng: l.rng(4, id), seen: map[string]int64{}}
			l.requests.Go(func() { c.run(requests) })
		}
	}
	for i := range cfg.Leases {
		k := &keeper{load: l, client: cfg.Clients + i + 1, rng: l.rng(2, i), ends: i%3 == 2}
		l.requests.Go(func() { k.run(requests, i) })
	}
	for i := range len(cfg.Targets) + 1 {
		w := &watcher{
			load: l, id: i + 1, member: i, hops: i == len(cfg.Targets), rng: l.rng(3, i), next: rec.First() + 1,
			moved: make(chan struct{}, 1),
		}
		l.following = append(l.following, w)
		l.watchers.Go(func() { w.run(watches) })
	}
	for _, t := range cfg.Targets {
		l.pollers.Go(func() { l.poll(polls, t) })
	}
	if cfg.Transactions != "" {
		l.startTransactions(requests)
	}
	return l
}

// Interval is the current value of Config.Interval.
func (l *Load) Interval() time.Duration { return time.Duration(l.interval.Load()) }

// SetInterval changes the rate of all clients.
func (l *Load) SetInterval(d time.Duration) { l.interval.Store(int64(d)) }

func (l *Load) newClientID() int { return int(l.lastClient.Add(1)) }

func (l *Load) rng(kind, n int) *rand.Rand {
	return rand.New(rand.NewPCG(l.cfg.Seed, uint64(kind)<<32|uint64(n)))
}

// backoff is the wait after an error. A failing member must not grow the history faster than a healthy one.
func (l *Load) backoff() time.Duration { return max(standBack, l.Interval()) }

// probeTimeout is the timeout of probes and status requests.
func (l *Load) probeTimeout() time.Duration { return max(time.Second, l.cfg.Timeout/3) }

func (l *Load) key(n int) string { return fmt.Sprintf("%sk%02d", l.cfg.Prefix, n) }

// StopRequests ends the requests and waits for the answers of those under way.
func (l *Load) StopRequests() {
	l.stopRequests()
	l.requests.Wait()
}

// AwaitWatchers waits until each watcher has seen everything up to a revision, or has made no progress for idleLimit. It marks the latter in
// the history. The members in current are known to have that revision.
func (l *Load) AwaitWatchers(ctx context.Context, revision int64, idleLimit time.Duration, current []string) {
	var waiting sync.WaitGroup
	for _, w := range l.following {
		waiting.Go(func() {
			if !w.await(ctx, revision, idleLimit) && ctx.Err() == nil {
				l.rec.leftBehind(int(w.place.Load()), l.rec.Now()-idleLimit, current)
			}
		})
	}
	waiting.Wait()
}

// Stop ends all that is left.
func (l *Load) Stop() {
	l.StopRequests()
	l.stopWatchers()
	l.watchers.Wait()
	l.stopPollers()
	l.pollers.Wait()
}

// wait returns false when ctx ended first.
func wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
