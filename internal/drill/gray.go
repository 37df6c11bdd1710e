package drill

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/fault"
)

var grayFailure = Scenario{
	Name: "gray-failure", Title: "Gray failure", Short: "make a member fail partially, and measure a client with all endpoints",
	Does: "The rounds cycle through three partial failures: the leader exchanges heartbeats but no Raft entries; the leader's messages " +
		"to one follower are dropped; the leader's WAL syncs take 150 ms longer. An etcd Go client with all endpoints sends requests " +
		"meanwhile. Its watch and its lease start on the affected member. The report gives the time from the start of a fault " +
		"until the last request that failed or took over 1 s. With --redirect-clients=false on the members, the drill misses its thresholds.",
	Proves: "A leader that cannot commit is replaced. The client's requests, watch and lease recover while the fault lasts, without " +
		"any retry by the application.",
	NotProved: "That clients with one endpoint or in other languages recover, or that a client detects a vanished host, which needs " +
		"keep-alive pings. See docs/clients.md.",
	Marks: []string{"requests fail or take over 1 s only in the first 5 s of a fault", "watch events are at most 5 s late",
		"0 leases of 10 s lost", "0 puts applied twice"},
	AllEndpoints: true, Rounds: 3, Hold: 15 * time.Second,
	premises: []premise{effect("a write through the affected member was delayed")},
	strike: func(ctx context.Context, r *round) error {
		leader, err := r.leader(ctx)
		if err != nil {
			return err
		}
		affected, what, rules := r.grayFault(leader)
		app, err := r.startApplication(ctx, affected)
		if err != nil {
			return err
		}
		defer func() {
			r.experience = app.stop(ctx, r.struck.begin)
			r.note("Round %d, %s. Client with all endpoints: %v.", r.number, what, r.experience)
		}()
		r.begin(what, affected)
		if err := r.rule(ctx, affected, rules); err != nil {
			return err
		}
		r.full()
		if err := r.holdGrayFault(ctx, affected, app); err != nil {
			return err
		}
		return r.heal(ctx)
	},
	marks: func(m *measured) (marks []report.Mark) {
		var lost, repeated int
		for _, s := range m.rounds {
			e, limit := s.experience, m.scaled(5*time.Second)
			lost, repeated = lost+e.leasesLost, repeated+e.repeated
			marks = append(marks,
				m.atMost(fmt.Sprintf("requests disrupted (round %d)", s.number), e.disrupted, limit,
					"The time from the start of the fault until the client with all endpoints sent its last failed or slow request."),
				m.atMost(fmt.Sprintf("watch delay (round %d)", s.number), e.watchDelay, limit,
					"The longest time from the response to a put until its event arrived on a watch that started on the affected member."))
		}
		return append(marks, none("leases lost", lost, "The holder of such a lease loses its locks and its keys."),
			none("puts applied twice", repeated, "A member may redirect a write only before it has proposed the write."))
	},
}

// grayFault chooses the fault of the round, and the member that gets its rules.
func (r *round) grayFault(leader int) (affected int, what string, rules fault.Rules) {
	switch r.number % 3 {
	case 1:
		r.disabled = []int{leader}
		return leader, "bulk connections blocked", fault.Rules{BlockBulk: true}
	case 2:
		r.disabled = r.voters(leader)[:1]
		return r.disabled[0], "messages from the leader dropped", fault.Rules{Links: []fault.Link{{Peer: r.id(leader), In: true, Drop: 1}}}
	default:
		return leader, "WAL syncs slow", fault.Rules{Disk: fault.DiskSlow}
	}
}

// holdGrayFault keeps the fault until it has had its effect, the application has recovered, and the planned time has passed.
func (r *round) holdGrayFault(ctx context.Context, affected int, app *application) error {
	// The mildest fault delays a write through the affected member by one slow sync.
	probing, cancel := context.WithTimeout(ctx, fault.SlowSync)
	defer cancel()
	if _, err := r.client(affected).Put(probing, r.outerPrefix()+"-probe", ""); err == nil && r.rec.Now()-r.struckAt < fault.SlowSync {
		return fmt.Errorf("the fault had no effect: %s acknowledged a write within %v",
			r.name(affected), fault.SlowSync)
	}
	if err := r.awaitEffect(ctx); err != nil {
		return err
	}
	since := r.rec.Now()
	if err := r.awaitDuringFault(ctx, "the client with all endpoints to recover", func() bool { return app.recovered(since) }); err != nil {
		return err
	}
	return pass(ctx, r.struckAt+r.hold-r.rec.Now())
}

// outerPrefix covers the checked keys, and the keys of this drill that the load's watchers must not see.
func (r *run) outerPrefix() string { return strings.TrimSuffix(r.prefix, "/") }
