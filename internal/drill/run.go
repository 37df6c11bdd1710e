package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/heavy"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/load"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// Prefix is the beginning of the keys of all drills: nobody else may use it.
const Prefix = "_quorumkv/drill/"

const (
	defaultClients = 12
	interval       = 20 * time.Millisecond // between two requests of a client
	requestTimeout = 3 * time.Second
	leaseCount     = 6
	leaseTTL       = 6 * time.Second
	// calm is how long the load runs before the first fault and after each.
	calm = 1500 * time.Millisecond
	// shortestHold is how long a fault lasts at least, however short the drill.
	shortestHold = time.Second
	// recovery is how long a round takes besides the fault, about.
	recovery = 2500 * time.Millisecond
	// wrapUp is how long reading and checking the history takes, about.
	wrapUp = 5 * time.Second
	// healLimit is how long a heal may take when everything else has ended.
	healLimit = 10 * time.Second
)

// errViolated ends the rounds of a drill: there is nothing more to find out.
var errViolated = errors.New("a guarantee was violated")

// run is a drill under way. Its goroutine is that of Run; the load and the observer's ticker have others.
type run struct {
	cluster  Cluster
	members  []Member
	scenario Scenario
	options  Options
	rng      *rand.Rand

	prefix   string
	started  time.Time
	rec      *load.Recorder
	load     *load.Load
	live     *witness
	show     *show
	versions []string      // of the members' programs
	election time.Duration // the members' election timeout; 0 if unknown
	learners []int         // members that do not vote: no majority counts them
	crashed  []int         // members whose connection broke beside a heavy client
	etcd     bool          // all members are etcd; set only with external faults

	clusterID     uint64 // at the start
	placement     placement
	settled       time.Duration // when the initial leader placement had ended
	outages       []string      // the zone that each round of zone-outage takes down; "" for a link between zones
	defaultRounds bool          // the user has not chosen their number

	abort    context.CancelCauseFunc // ends the rounds; Run then removes all faults
	renewals map[int]renewal         // by member
	done     conditions
	rounds   []struck
	stuck    error // why not all rounds came to their end
	notes    []string

	experiences []string      // of the client with all endpoints, during external faults
	recoverBy   time.Duration // until when members may recover from the last injected fault
	unrecovered []string      // the members that failed at the end of an observation
	serving     []int         // the members that have proven their recovery at the end

	guard         gapGuard
	pace          atomic.Int64 // see interval
	loadEnded     atomic.Int64 // when the requests were stopped
	silentWatches int          // of the client with all endpoints

	misrouted atomic.Pointer[error] // the first response from a member that was not asked
}

// Run carries out a scenario and judges it. The error says why there is no result: the cluster is not healthy, faults
// cannot be set, the scenario needs what the cluster does not have. When ctx ends the drill heals and judges what it has.
func Run(ctx context.Context, c Cluster, s Scenario, o Options, obs Observer) (*report.Report, *history.History, error) {
	defaultRounds := o.Rounds == 0
	if o.Injector != nil {
		s = s.withInjector()
	} else if c.Processes() != nil {
		s.Rounds += s.localRounds
	}
	o = o.withDefaults(s, len(c.Members()))
	r := &run{
		cluster: c, members: c.Members(), scenario: s, options: o, rng: rand.New(rand.NewPCG(o.Seed, 0)),
		prefix: fmt.Sprintf("%s%s-%016x/", Prefix, s.Name, rand.Uint64()), started: time.Now(),
		done: conditions{of: make([]condition, len(c.Members()))}, renewals: map[int]renewal{}, defaultRounds: defaultRounds,
		notes: o.Notes,
	}
	r.show = newShow(r, obs)
	defer r.show.close()
	first, err := r.preflight(ctx)
	if err != nil {
		return nil, nil, err
	}
	strikes, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r.abort = cancel
	r.live = &witness{live: check.NewLive(first), etcd: r.etcd, violated: func() { cancel(errViolated) }}
	r.rec = load.NewRecorder(r.prefix, r.names(), first, r.live)
	r.pace.Store(int64(r.intervalAt(0, 0)))
	r.show.begin()
	r.load = load.Start(load.Config{
		Targets: r.targets(), Cluster: r.clusterID, Prefix: r.prefix, Clients: o.Clients, Interval: r.interval(), Timeout: r.scaled(requestTimeout),
		Leases: leaseCount, LeaseTTL: r.scaled(leaseTTL), Seed: o.Seed, UnknownRestarts: r.protects() || r.external(),
		Receipts: r.receiptPrefix(), Transactions: r.outerPrefix() + "-txn/",
		Misrouted: func(err error) {
			r.misrouted.CompareAndSwap(nil, &err)
			cancel(err)
		},
	}, r.rec)
	guarding, stopGuarding := context.WithCancel(ctx)
	defer stopGuarding()
	go r.guardLimits(guarding)

	firstLeader := r.awaitPlacement(strikes)
	r.settled = r.rec.Now()
	err = r.strikes(strikes)
	interrupted := ctx.Err() != nil
	if reason, ok := errors.AsType[abortError](errors.Join(err, context.Cause(strikes))); ok {
		r.stuck = reason
		r.show.say("aborting the drill: %v", reason)
	}
	healErr := r.healAll() // whatever happened, and with time of its own
	if err != nil && strikes.Err() == nil && r.stuck == nil {
		r.stuck = err
		r.note("The drill ended early: %v.", err)
	} else if errors.Is(context.Cause(strikes), errViolated) {
		r.note("The drill stopped at the first violation of a guarantee.")
		r.recoverBy = r.rec.Now() + o.Recovery // after a restore, the other members may still be starting
	}
	if healErr != nil {
		r.note("The faults could not be removed: %v. Fault rules expire automatically.", healErr)
	}
	if !s.Observes {
		r.restoreLeader(context.WithoutCancel(ctx), firstLeader)
	}
	r.finish(ctx)
	r.claims()
	h := r.rec.History()
	h.Etcd = r.etcd
	r.cleanUp(h.Leases)
	return r.report(h, interrupted), h, nil
}

func (o Options) withDefaults(s Scenario, members int) Options {
	o.Rounds, o.Clients, o.Keys = cmp.Or(o.Rounds, s.Rounds, members), cmp.Or(o.Clients, defaultClients), cmp.Or(o.Keys, heavy.DefaultKeys)
	if s.Observes {
		o.Duration = cmp.Or(o.Duration, s.Hold)
	}
	if s.Observes || o.Injector != nil {
		o.Recovery = cmp.Or(o.Recovery, DefaultRecovery)
	}
	for o.Seed == 0 {
		o.Seed = rand.Uint64()
	}
	return o
}

// hold is how long the fault lasts in each round.
func (o Options) hold(s Scenario) time.Duration {
	if o.Duration == 0 {
		return s.Hold
	}
	return max(shortestHold, min(s.Hold, (o.Duration-calm)/time.Duration(o.Rounds)-s.setup-recovery))
}

func (r *run) expected() time.Duration { return r.options.expected(r.scenario) }

func (o Options) expected(s Scenario) time.Duration {
	return max(calm+time.Duration(o.Rounds)*(s.setup+o.hold(s)+recovery), o.Duration) + wrapUp
}

// Expected is about how long so many rounds take, with the calm before them and the checks behind.
func (s Scenario) Expected(rounds int) time.Duration { return Options{Rounds: rounds}.expected(s) }

// strikes runs the rounds.
func (r *run) strikes(ctx context.Context) error {
	r.limitGaps(r.overallGapLimit(), "before the first fault")
	guarding, stop := context.WithCancel(ctx)
	defer stop()
	go r.guardWrites(guarding)
	r.show.phase("running the load before the first fault")
	for n := range r.options.Rounds {
		if err := pass(ctx, calm); err != nil {
			return err
		}
		if r.scenario.Observes { // its rounds are the disturbances that it sees
			if err := r.scenario.strike(ctx, &round{run: r}); err != nil {
				return err
			}
		} else if err := r.strike(ctx, n+1); err != nil {
			return fmt.Errorf("round %d: %w", n+1, err)
		}
	}
	return r.awaitObservations(ctx)
}

func (r *run) strike(ctx context.Context, n int) error {
	r.show.round(n)
	if err := r.tolerates(ctx, r.eachVoter()...); err != nil {
		return err
	}
	scenario := r.scenario
	scenario.Hold = r.scaled(scenario.Hold)
	round := &round{run: r, number: n, hold: r.options.hold(scenario), maxGap: scenario.maxGap}
	err := r.scenario.strike(ctx, round)
	if round.healing == 0 { // cut short: the run heals next, and what clients get from then on is not of the fault
		round.healing = r.rec.Now()
	}
	round.finished = err == nil
	if err != nil && ctx.Err() == nil {
		round.failed = err.Error()
	}
	if round.begun {
		r.rounds = append(r.rounds, round.struck)
	}
	if err != nil {
		return err
	}
	round.phase("finished")
	return nil
}

func (r *run) names() []string { return r.some(r.others()) }

func (r *run) targets() (targets []load.Target) {
	for i, m := range r.members {
		targets = append(targets, load.Target{Name: m.Name, ID: m.ID, Client: r.client(i)})
	}
	return targets
}

func (r *run) client(i int) *clientv3.Client { return r.cluster.Client(i) }

func (r *run) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// pass lets time pass.
func pass(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// lookEvery is how often a condition that nothing announces is looked at.
const lookEvery = 20 * time.Millisecond

// until waits for a condition; the error names what did not come.
func until(ctx context.Context, limit time.Duration, what string, holds func() bool) error {
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for !holds() {
		if err := pass(waiting, lookEvery); err != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return fmt.Errorf("timed out after %v waiting for %s", limit, what)
		}
	}
	return nil
}
