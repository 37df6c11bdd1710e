package availability

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// clientKinds are the clients of the comparison. docs/compatibility.md uses their names.
var clientKinds = []struct {
	name  string
	start func(*client) // does not wait for the cluster
}{
	{"go-5000-leases", startLeaseHolder},
	{"go-calls", startSingleCalls},
	{"go-pairs", startPairs},
	{"go-lists", startLists},
	{"go-lists-beside-calls", startListsBesideCalls},
	{"go-password", startPasswordUser},
	{"go-new-sessions", startNewSessions},
	{"go-sync", startDiscoverers},
	{"go-one-endpoint", startPatientClient},
	{"grpc-round-robin", startRoundRobin},
	{"python", startDirectPython},
	{"python-haproxy", startProxiedPython},
	{"gateway", startGatewayUser},
	{"scraper", startScrapers},
	{"slow-list", startSlowList},
	{"slow-snapshot", startSlowSnapshot},
}

const (
	// watchedKey changes a few times a second, so that each watch shows whether it works.
	watchedKey = "watched"
	// recoveryLimit is longer than the reconnect backoff of any gRPC library after these events.
	recoveryLimit = 45 * time.Second
	failureLog    = "failures.txt"
)

// clientGroup is all clients of one system during one event.
type clientGroup struct {
	*system
	event   clusterEvent
	victim  *testbed.Member
	clients []*client

	eventEnd       atomic.Pointer[time.Time] // nil until the event begins
	unhealed       context.Context           // ends when the event is over, and all members serve
	announceHealed context.CancelFunc
	running        context.Context // ends when no further request may begin
	stop           context.CancelFunc
	inFlight       sync.WaitGroup // requests, and the loops that begin them
}

func startClients(s *system, e clusterEvent, rng *rand.Rand) *clientGroup {
	g := &clientGroup{system: s, event: e, victim: s.Members[e.victim]}
	g.running, g.stop = context.WithCancel(s.t.Context())
	g.unhealed, g.announceHealed = context.WithCancel(g.running)
	s.t.Cleanup(g.inFlight.Wait)
	for _, kind := range clientKinds {
		c := &client{clientGroup: g, name: kind.name, rng: rand.New(rand.NewPCG(rng.Uint64(), 0))}
		g.clients = append(g.clients, c)
		kind.start(c)
		if len(g.clients) == 1 && e.prepare == nil {
			g.awaitReady() // the holder's grants can overload a small machine, which would drive other clients from their members
		}
	}
	writer := s.Cluster.Client()
	g.inFlight.Go(func() {
		for testbed.Sleep(g.running, 250*time.Millisecond) == nil {
			ctx, cancel := context.WithTimeout(g.running, time.Second)
			writer.Put(ctx, watchedKey, "")
			cancel()
		}
	})
	return g
}

// idleSince returns the activities of all clients that have had no success since a time.
func (g *clientGroup) idleSince(since time.Time) (idle []*activity) {
	for _, c := range g.clients {
		c.mu.Lock()
		idle = append(idle, slices.DeleteFunc(slices.Clone(c.activities), func(a *activity) bool { return a.lastSuccess.After(since) })...)
		c.mu.Unlock()
	}
	return idle
}

// awaitReady waits until everything that the clients do has worked once.
func (g *clientGroup) awaitReady() {
	if idle := g.awaitSuccess(time.Time{}, testkit.Timeout); len(idle) > 0 {
		g.t.Fatalf("these do not work on a healthy cluster: %v", idle)
	}
}

func (g *clientGroup) awaitSuccess(since time.Time, limit time.Duration) (idle []*activity) {
	for deadline := time.Now().Add(limit); ; time.Sleep(100 * time.Millisecond) {
		if idle = g.idleSince(since); len(idle) == 0 || time.Now().After(deadline) {
			return idle
		}
	}
}

func (g *clientGroup) isHealed() bool { return g.unhealed.Err() != nil }

// awaitHealed also returns if the test is aborted.
func (g *clientGroup) awaitHealed() { <-g.unhealed.Done() }

// beginEvent discards what has happened on the healthy cluster. A lease that is already lost still counts, because it cannot be lost again.
func (g *clientGroup) beginEvent(end time.Time) {
	g.eventEnd.Store(&end)
	for _, c := range g.clients {
		c.mu.Lock()
		lost, first := c.tally.counts[lostLease], c.tally.first[lostLease]
		c.tally = tally{}
		c.tally.counts[lostLease], c.tally.first[lostLease] = lost, first
		c.mu.Unlock()
	}
}

// finish lets the clients recover on the healthy cluster, and waits for their last requests.
func (g *clientGroup) finish() tallies {
	healed := time.Now()
	g.announceHealed()
	for _, a := range g.awaitSuccess(healed, recoveryLimit) {
		a.record(noRecovery, a.String())
	}
	time.Sleep(time.Until(healed.Add(leaseTTL / 2))) // each lease is renewed once more, which shows whether it has expired
	g.stop()
	g.inFlight.Wait()
	all := tallies{}
	for _, c := range g.clients {
		c.mu.Lock()
		all[c.name] = c.tally
		c.mu.Unlock()
	}
	return all
}

// A client is one or several programs of one kind.
type client struct {
	*clientGroup
	name        string
	beforeEvent func() // runs on a healthy cluster, when all clients are ready; may be nil

	mu         sync.Mutex
	rng        *rand.Rand
	tally      tally
	activities []*activity
}

// record counts an outcome, unless the end of the test has caused it.
func (c *client) record(o outcome, detail string) {
	if c.t.Context().Err() != nil {
		return
	}
	c.AppendLog(failureLog, "%s %s: %s: %s\n", clock(time.Now()), c.name, outcomeNames[o], detail)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tally.counts[o]++; c.tally.counts[o] == 1 {
		c.tally.first[o] = detail
	}
}

// pause waits for a drawn time around an interval, and reports whether the client still runs.
func (c *client) pause(interval time.Duration) bool {
	c.mu.Lock()
	drawn := jitter(c.rng, interval)
	c.mu.Unlock()
	return testbed.Sleep(c.running, drawn) == nil
}

// jitter returns three to five quarters of a duration.
func jitter(rng *rand.Rand, d time.Duration) time.Duration {
	return d*3/4 + time.Duration(rng.Int64N(int64(d/2)))
}

// An activity is a series of requests, or a watch. It must succeed once before the event, and once after it.
type activity struct {
	*client
	what string
	// These are guarded by the client's mutex.
	lastSuccess time.Time
	lastError   error
}

func (c *client) newActivity(what string) *activity {
	a := &activity{client: c, what: what}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.activities = append(c.activities, a)
	return a
}

func (a *activity) String() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return fmt.Sprintf("%s of %s, whose last error is: %v", a.what, a.name, a.lastError)
}

func (a *activity) succeed() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastSuccess = time.Now()
}

// holdUntilHealed is the rest of an activity that has acquired leases. Their loss is an outcome of its own, and needs no recovery.
func (a *activity) holdUntilHealed() {
	a.succeed()
	a.awaitHealed()
	a.succeed()
}

type call func(context.Context) error

// request makes one call, and counts it.
func (a *activity) request(deadline time.Duration, do call) (ok bool) {
	ctx, cancel := context.WithTimeout(a.t.Context(), deadline)
	defer cancel()
	began, err := time.Now(), do(ctx)
	a.mu.Lock()
	a.tally.requests++
	a.lastError = err
	a.mu.Unlock()
	if err != nil {
		a.record(a.failureAt(began), fmt.Sprintf("%s, after %.2f s: %v", a.what, time.Since(began).Seconds(), err))
		return false
	}
	a.succeed()
	return true
}

// failureAt classifies a failed request by its start.
func (g *clientGroup) failureAt(began time.Time) outcome {
	if end := g.eventEnd.Load(); end != nil && began.After(*end) {
		return laterFailure
	}
	return failedRequest
}

// openLoop begins the calls in turn, and none waits for another.
func (a *activity) openLoop(interval, deadline time.Duration, calls ...call) {
	for i := 0; a.pause(interval); i++ {
		a.inFlight.Go(func() { a.request(deadline, calls[i%len(calls)]) })
	}
}

// closedLoop makes the calls one after another, and then pauses. A call that fails early is followed by a backoff until its deadline, so
// that a system does not collect more failures by reporting them sooner.
func (a *activity) closedLoop(pause, deadline time.Duration, calls ...call) {
	for a.pause(pause) {
		for _, do := range calls {
			if backoff := time.Now().Add(deadline); !a.request(deadline, do) {
				testbed.Sleep(a.running, time.Until(backoff))
			}
		}
	}
}

// run starts a goroutine for an activity. It must return soon after the client has stopped running.
func (c *client) run(what string, f func(*activity)) {
	a := c.newActivity(what)
	c.inFlight.Go(func() { f(a) })
}

func errorOf[T any](_ T, err error) error { return err }
