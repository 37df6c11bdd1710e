package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/cli/display"
)

// recoveryStreak is how many consecutive requests, one second's worth, must succeed before an application has recovered.
const recoveryStreak = int(time.Second / interval)

// reconnectLimit covers the keep-alive with which gRPC detects a dead connection.
const reconnectLimit = 20 * time.Second

// application uses etcd's client as programs do: with all endpoints and the library's own retries. The load does not, because its
// history has to name the member behind every response.
type application struct {
	run                   *run
	client                *clientv3.Client
	key                   string
	stopSending, stopRest context.CancelFunc
	senders, receivers    sync.WaitGroup

	mu                   sync.Mutex
	requests             []*request               // in the order in which they were sent
	events               map[string]time.Duration // when the watch delivered each value
	repeated, leasesLost int
	watchEnded           bool // by the member
}

// request is a put of a unique value, or a linearizable read if value is empty.
type request struct {
	value      string
	begin, end time.Duration
	ok         bool
}

// experience is what an application measured in one round.
type experience struct {
	requests, failed, slow, repeated, leasesLost int
	disrupted, medianPut                         time.Duration
	watchDelay                                   time.Duration // -1 if an event never arrived
	watchEnded                                   bool          // the member has canceled the watch, so the application knows that it lacks events
}

func (e experience) String() string {
	return fmt.Sprintf("%d requests, %d failed, %d slow, median put %s", e.requests, e.failed, e.slow, display.Delay(e.medianPut))
}

// withStreams also says what became of the watch and the lease.
func (e experience) withStreams() string {
	watch, lease := "watch events at most "+display.Delay(e.watchDelay)+" late", "the lease was kept"
	if e.watchEnded {
		watch = "the member ended the watch"
	} else if e.watchDelay < 0 {
		watch = "the watch stopped delivering events"
	}
	if e.leasesLost > 0 {
		lease = "the lease's keep-alive ended"
	}
	return fmt.Sprintf("%v, %s applied twice; %s; %s", e, display.Several(e.repeated, "put", "puts"), watch, lease)
}

// noteExperience adds what the client with all endpoints saw of external faults to the report.
func (r *run) noteExperience(heading string, e experience) {
	r.experiences = append(r.experiences, heading+e.withStreams()+".")
	if e.watchDelay < 0 && !e.watchEnded {
		r.silentWatches++
	}
}

// startApplication opens a watch and a keep-alive stream on one member, and then adds the other endpoints and sends requests.
func (r *round) startApplication(ctx context.Context, member int) (*application, error) {
	client, err := r.options.Connector.Connect(member)
	if err != nil {
		return nil, fmt.Errorf("connect the client with all endpoints: %w", err)
	}
	a := &application{run: r.run, client: client, key: fmt.Sprint(r.outerPrefix(), "-client/", r.number), events: map[string]time.Duration{}}
	ctx, a.stopRest = context.WithCancel(ctx)
	if err := a.openStreams(ctx); err != nil {
		a.close()
		return nil, fmt.Errorf("start the client with all endpoints: %w", err)
	}
	var endpoints []string
	for _, m := range r.members {
		endpoints = append(endpoints, m.Endpoint)
	}
	client.SetEndpoints(endpoints...)
	sending, stop := context.WithCancel(ctx)
	a.stopSending = stop
	a.senders.Go(func() {
		for n := 0; pass(sending, r.interval()) == nil; n++ {
			a.senders.Go(func() { a.send(ctx, n) }) // open loop: a request that hangs does not delay the next
		}
	})
	return a, nil
}

func (a *application) openStreams(ctx context.Context) error {
	defer time.AfterFunc(a.run.scaled(10*time.Second), a.stopRest).Stop()
	lease, err := a.client.Grant(ctx, int64(a.run.scaled(10*time.Second).Seconds())) // has no keys, and expires after the round
	if err != nil {
		return err
	}
	renewals, err := a.client.KeepAlive(ctx, lease.ID)
	if err != nil {
		return err
	}
	// A member moves a watch only if it can resume exactly and, with a password, requires a leader.
	watch := a.client.Watch(clientv3.WithRequireLeader(ctx), a.key, clientv3.WithRev(lease.Revision+1), clientv3.WithCreatedNotify())
	if !(<-watch).Created || <-renewals == nil {
		return errors.New("the member did not confirm the watch and the keep-alive")
	}
	a.receivers.Go(func() {
		for range renewals {
		}
		if ctx.Err() == nil {
			a.locked(func() { a.leasesLost++ })
		}
	})
	a.receivers.Go(func() {
		for response := range watch {
			for _, e := range response.Events {
				a.locked(func() { a.receive(string(e.Kv.Value), a.run.rec.Now()) })
			}
		}
		a.locked(func() { a.watchEnded = ctx.Err() == nil })
	})
	return nil
}

func (a *application) locked(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

func (a *application) receive(value string, at time.Duration) {
	if a.events[value] != 0 {
		a.repeated++
	}
	a.events[value] = at
}

func (a *application) send(ctx context.Context, n int) {
	ctx, cancel := context.WithTimeout(ctx, a.run.scaled(requestTimeout))
	defer cancel()
	q, op := &request{begin: a.run.rec.Now()}, clientv3.OpGet(a.key)
	if n%2 == 0 {
		q.value = strconv.Itoa(n)
		op = clientv3.OpPut(a.key, q.value)
	}
	a.locked(func() { a.requests = append(a.requests, q) })
	_, err := a.client.Do(ctx, op)
	a.locked(func() { q.end, q.ok = a.run.rec.Now(), err == nil })
}

// lacksEvent reports whether q is an acknowledged put that the watch has not delivered.
func (a *application) lacksEvent(q *request) bool {
	return q.ok && q.value != "" && a.events[q.value] == 0
}

// recovered reports whether recoveryStreak consecutive requests, sent after a time, have succeeded and their events have arrived.
func (a *application) recovered(since time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	streak := 0
	for _, q := range a.requests {
		if streak++; q.begin < since || !q.ok || a.lacksEvent(q) {
			streak = 0
		} else if streak == recoveryStreak {
			return true
		}
	}
	return false
}

// stop waits for the outstanding responses and events, and sums up a fault that began at the given time.
func (a *application) stop(ctx context.Context, begin time.Duration) experience {
	a.stopSending()
	a.senders.Wait()
	_ = until(ctx, a.run.scaled(reconnectLimit), "the last events", func() (complete bool) { // summarize reports a missing event
		a.locked(func() { complete = a.watchEnded || !slices.ContainsFunc(a.requests, a.lacksEvent) })
		return complete
	})
	a.close()
	return a.summarize(begin)
}

func (a *application) close() {
	a.stopRest()
	_ = a.client.Close() // the measurement is over
	a.receivers.Wait()
}

func (a *application) summarize(begin time.Duration) experience {
	e := experience{requests: len(a.requests), repeated: a.repeated, leasesLost: a.leasesLost, watchEnded: a.watchEnded}
	var puts []time.Duration
	for _, q := range a.requests {
		switch {
		case !q.ok:
			e.failed, e.disrupted = e.failed+1, max(e.disrupted, q.begin-begin)
		case q.end-q.begin > time.Second:
			e.slow, e.disrupted = e.slow+1, max(e.disrupted, q.begin-begin)
		}
		if q.ok && q.value != "" {
			puts, e.watchDelay = append(puts, q.end-q.begin), max(e.watchDelay, a.events[q.value]-q.end)
		}
	}
	if slices.ContainsFunc(a.requests, a.lacksEvent) {
		e.watchDelay = -1
	}
	e.medianPut = percentile(puts, 50)
	return e
}
