package kubeload

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/test/bench/h2"
)

const (
	// fillConcurrency is how many writes Fill keeps in flight.
	fillConcurrency = 256
	// backlog bounds the writes in flight, in seconds of the schedule. Further writes fail without being sent.
	backlog = 20
	// drainTimeout is how long Stop waits for the writes in flight, and CheckWatches for the watchers.
	drainTimeout = time.Minute
)

var errBacklog = errors.New("not sent: too many earlier writes are still in flight")

// Load is the API servers of one Kubernetes cluster. Call Fill, Start, Stop, the checks and Close in this order, from one goroutine.
// The other methods are safe for concurrent use.
type Load struct {
	profile  Profile
	schedule *schedule
	servers  []*apiServer

	closed  context.Context // done after Close
	close   context.CancelFunc
	stop    context.CancelFunc // ends the goroutines of Start
	running sync.WaitGroup

	mu       sync.Mutex
	changed  *sync.Cond // a request has ended or a watcher has advanced
	objects  map[name]*object
	leases   []*eventLease // oldest first
	inFlight int
	history  history
	revision [kindCount]int64 // of the last acknowledged write
	// compactTo is the target of the next compaction.
	compactTo   [kindCount]int64
	compactions int
	samples     []sample // of the writes since Start
	failures    int
	lastFailure error
}

// apiServer has one connection for each kind, as kube-apiserver has, and all of them go to one member.
type apiServer struct {
	addr     string
	conns    [kindCount]*h2.Conn
	watchers []*watcher
}

// sample is the outcome of one write.
type sample struct {
	due     time.Duration // since epoch
	latency time.Duration
	kind    Kind
	failed  bool
}

// epoch lets samples hold no pointers, so that the garbage collector does not scan them.
var epoch = time.Now()

// New returns a load for an empty store. The API servers are spread over the given client addresses (host:port, without TLS).
func New(p Profile, addrs []string) *Load {
	l := &Load{profile: p, schedule: newSchedule(p), objects: map[name]*object{}, stop: func() {}}
	l.changed = sync.NewCond(&l.mu)
	l.closed, l.close = context.WithCancel(context.Background())
	for i := range p.APIServers {
		s := &apiServer{addr: addrs[i%len(addrs)]}
		for kind := range s.conns {
			s.conns[kind] = h2.New(s.addr, nil)
		}
		l.servers = append(l.servers, s)
	}
	return l
}

// Close stops the load, and fails the requests in flight.
func (l *Load) Close() {
	l.close()
	l.stop()
	l.eachConn((*h2.Conn).Close)
	l.running.Wait()
}

func (l *Load) eachConn(f func(*h2.Conn)) {
	for _, s := range l.servers {
		for _, c := range s.conns {
			f(c)
		}
	}
}

// Fill brings the store into the steady state of the profile, at full speed. It creates the objects, and then writes the history of two
// compaction intervals, so that the first compaction has as much to remove as the later ones.
func (l *Load) Fill(ctx context.Context) error {
	send := func(c change) error {
		if err := l.await(ctx, func() bool { return l.inFlight < fillConcurrency }); err != nil {
			return err
		}
		l.submit(c, time.Time{})
		return nil
	}
	for c := range l.schedule.initial {
		if err := send(c); err != nil {
			return err
		}
	}
	for _, length := range []time.Duration{max(podWarmUp, l.profile.CompactEvery), l.profile.CompactEvery} {
		l.mu.Lock()
		l.compactTo = l.revision
		l.mu.Unlock()
		for end := l.schedule.now + length; l.schedule.writesPerSecond() > 0 && l.schedule.now < end; {
			if err := send(l.schedule.next()); err != nil {
				return err
			}
		}
		if err := l.await(ctx, l.idle); err != nil {
			return err
		}
	}
	return nil
}

func (l *Load) idle() bool { return l.inFlight == 0 }

// await waits until a condition holds, which is evaluated under l.mu.
func (l *Load) await(ctx context.Context, condition func() bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !condition() {
		defer context.AfterFunc(ctx, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.changed.Broadcast()
		})()
	}
	for ctx.Err() == nil && !condition() {
		l.changed.Wait()
	}
	return context.Cause(ctx)
}

// Start opens the watches, and then writes and compacts in the background until Stop.
func (l *Load) Start(ctx context.Context) error {
	if err := l.watch(ctx); err != nil {
		return err
	}
	ctx, l.stop = context.WithCancel(ctx)
	l.running.Go(func() { l.pace(ctx) })
	if l.profile.CompactEvery > 0 {
		l.running.Go(func() { l.compact(ctx) })
	}
	return nil
}

// pace submits each change at its time.
func (l *Load) pace(ctx context.Context) {
	begin := time.Now().Add(-l.schedule.now)
	for ctx.Err() == nil {
		c := l.schedule.next()
		due := begin.Add(l.schedule.now)
		time.Sleep(time.Until(due)) // milliseconds; the change is submitted in any case, because the schedule relies on it
		l.submit(c, due)
	}
}

// compact compacts to the revision of the previous round, as an API server does. The first round is a tenth of an interval after the start.
func (l *Load) compact(ctx context.Context) {
	for due := time.Now().Add(l.profile.CompactEvery / 10); sleep(ctx, time.Until(due)); due = due.Add(l.profile.CompactEvery) {
		// A store may cancel a watcher that is behind the compaction, which CheckWatches could not tell from lost events.
		if l.await(ctx, func() bool { return l.watchersReached(l.compactTo) }) != nil {
			return
		}
		l.mu.Lock()
		target := slices.Max(l.compactTo[:])
		if target == slices.Max(l.revision[:]) { // the next round would repeat this one, which is an error
			l.mu.Unlock()
			continue
		}
		l.compactTo = l.revision
		l.mu.Unlock()
		err := l.servers[0].conns[Large].Invoke(ctx, compactMethod, encode(nil, &pb.CompactionRequest{Revision: target}), ignored{})
		l.mu.Lock()
		if err == nil {
			l.compactions++
		} else if ctx.Err() == nil {
			l.fail(fmt.Errorf("compact to revision %d: %w", target, err))
		}
		l.mu.Unlock()
	}
}

// sleep reports whether the time passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Stop ends the writes, and waits for those in flight. It returns an error if they do not end.
func (l *Load) Stop(ctx context.Context) error {
	l.stop()
	ctx, cancel := context.WithTimeoutCause(ctx, drainTimeout, fmt.Errorf("writes are still in flight after %v", drainTimeout))
	defer cancel()
	defer context.AfterFunc(ctx, func() { l.eachConn((*h2.Conn).Reset) })() // unblocks a sender whose member does not read
	l.running.Wait()
	return l.await(ctx, l.idle)
}

// fail counts a failed request. The caller holds l.mu.
func (l *Load) fail(err error) { l.failures, l.lastFailure = l.failures+1, err }

// Failures returns how many writes, lease requests and compactions have failed since New, and the last error.
func (l *Load) Failures() (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failures, l.lastFailure
}

// Compactions returns how many compactions the store has acknowledged.
func (l *Load) Compactions() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.compactions
}

// Writes returns the latencies of the acknowledged writes of some kinds that were due in a period, and how many other writes failed.
// Writes that are still in flight are missing.
func (l *Load) Writes(from, to time.Time, of ...Kind) (latencies []time.Duration, failed int) {
	l.mu.Lock()
	samples := l.samples // only ever appended to
	l.mu.Unlock()
	first, end := from.Sub(epoch), to.Sub(epoch)
	for _, s := range samples {
		switch {
		case s.due < first || s.due >= end || !slices.Contains(of, s.kind):
		case s.failed:
			failed++
		default:
			latencies = append(latencies, s.latency)
		}
	}
	return latencies, failed
}

// EndedSince yields the due time and the latency of each write of some kinds that has ended since a time, whether it failed or not.
func (l *Load) EndedSince(since time.Time, of ...Kind) iter.Seq2[time.Time, time.Duration] {
	l.mu.Lock()
	samples := l.samples // only ever appended to
	l.mu.Unlock()
	first := since.Sub(epoch)
	return func(yield func(time.Time, time.Duration) bool) {
		for _, s := range samples {
			selected := s.due+s.latency >= first && slices.Contains(of, s.kind)
			if selected && !yield(epoch.Add(s.due), s.latency) {
				return
			}
		}
	}
}
