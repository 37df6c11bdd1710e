package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/load"
)

// workloadRole is the role of the workload's user, and the first part of all its keys.
const workloadRole = "workload"

// workload runs the clients of a drill and records one history. A history ends when the operator stops the writers for a restore or
// a migration, or with the plan.
type workload struct {
	prefix   string
	clients  map[string]*clientv3.Client // by machine
	recorder *load.Recorder
	load     *load.Load
	witness  *witness
}

func (r *run) startWorkload() {
	first := r.writeProbe(r.members()[0])
	w := &workload{
		prefix: fmt.Sprintf("%s/%d/", workloadRole, first), clients: map[string]*clientv3.Client{},
		witness: &witness{live: check.NewLive(first), delivered: map[string]int64{}},
	}
	names := machineNames
	if r.model.onEtcd {
		names = r.model.members
	}
	var targets []load.Target
	for _, m := range r.machinesNamed(names) {
		client, err := clientv3.New(clientv3.Config{
			Endpoints: []string{m.clientAddr}, DialOptions: dialOptions(m, &r.operator.app, m.inService.Load), Logger: zap.NewNop(),
		})
		r.must(err)
		// By default each status request opens a connection of its own.
		client.Maintenance = clientv3.NewMaintenanceFromMaintenanceClient(pb.NewMaintenanceClient(client.ActiveConnection()), client)
		w.clients[m.name] = client
		targets = append(targets, load.Target{Name: m.name, Client: client})
	}
	w.recorder = load.NewRecorder(w.prefix, names, first, w.witness)
	w.load = load.Start(load.Config{
		Targets: targets, Prefix: w.prefix, Clients: 2 * len(targets), Interval: 150 * time.Millisecond, Timeout: 2 * time.Second,
		Leases: 3, LeaseTTL: 3 * time.Second, Seed: r.seed,
	}, w.recorder)
	r.workload = w
}

// recordFault tells the checkers that a procedure begins, during which leases may be extended by elections. The result ends it.
func (w *workload) recordFault(what string) (end func()) {
	at := w.recorder.Now()
	return func() {
		w.recorder.Edit(func(h *history.History) {
			h.Faults = append(h.Faults, history.Fault{At: at, Until: w.recorder.Now(), What: what})
		})
	}
}

// recordStart tells the checkers that a new process serves on a machine, whose serializable reads may be older than before.
func (w *workload) recordStart(m *machine) {
	w.recorder.Edit(func(h *history.History) {
		h.Starts = append(h.Starts, history.Start{At: w.recorder.Now(), Member: m.name})
	})
}

// ignoreLeaders makes the checkers ignore which leader the members report, until resume is called. During an election, etcd's status can
// name the new leader together with the old term.
func (w *workload) ignoreLeaders() (resume func()) {
	w.recorder.Edit(func(*history.History) { w.witness.ignoresLeaders = true })
	return func() {
		w.recorder.Edit(func(h *history.History) {
			w.witness.ignoresLeaders = false
			for i := range h.Polls {
				h.Polls[i].Leader = 0
			}
		})
	}
}

func (w *workload) close() {
	w.load.Stop()
	for _, client := range w.clients {
		client.Close()
	}
}

// checkWorkload waits until the workload makes progress on every member: each acknowledges requests, reports its status and
// delivers new events to a watcher. Without progress, the checkers would pass on an empty history.
func (r *run) checkWorkload(members []*machine) {
	w := r.workload
	before, revision := w.recorder.Totals(), r.status(members[0]).Header.Revision
	for _, m := range members {
		r.eventually(Available, "the workload makes progress on "+m.name, func(context.Context) error {
			if w.recorder.Totals().Members[m.name].OK == before.Members[m.name].OK {
				return errors.New("no request succeeds")
			}
			if poll := w.recorder.Look()[m.name]; poll.ID == 0 {
				return fmt.Errorf("no status request succeeds: %s", poll.Error)
			}
			return w.witness.hasDelivered(m, revision+1)
		})
	}
	if v := w.witness.violation(); v != nil {
		r.failf(History, "%s: %s", v.Promise, v.Text)
	}
}

// stopWorkload stops the clients, reads the store's own account of what happened, and gives the history to the drills' checkers.
func (r *run) stopWorkload() {
	w, members := r.workload, r.members()
	w.load.StopRequests()
	last := r.markEnd(members[0])
	for _, m := range members {
		r.eventually(History, "a watcher on "+m.name+" has received the last write", func(context.Context) error {
			return w.witness.hasDelivered(m, last)
		})
	}
	w.load.Stop()

	h := w.recorder.History()
	h.Last, h.Dumps = last, map[string][]history.Event{}
	r.eventually(History, "a watch returns the whole history", func(ctx context.Context) error {
		h.Truth = nil
		return load.Follow(ctx, w.clients[members[0].name], w.prefix, h.First+1, func(b history.Batch) bool {
			h.Truth = append(h.Truth, b.Events...)
			return len(h.Truth) == 0 || h.Truth[len(h.Truth)-1].Revision < last
		})
	})
	for _, m := range members {
		for _, e := range r.read(m, w.prefix, last) {
			h.Dumps[m.name] = append(h.Dumps[m.name], e)
		}
		r.eventually(History, m.name+" returns its hash", func(ctx context.Context) error {
			hash, err := m.admin.HashKV(ctx, &pb.HashKVRequest{Revision: last})
			if err == nil {
				h.Hashes = append(h.Hashes, history.Hash{Member: m.name, Revision: last, Compact: hash.CompactRevision, Hash: hash.Hash})
			}
			return err
		})
	}
	w.close()
	r.workload, r.highestRevision = nil, max(r.highestRevision, last)

	var violations []string
	for _, v := range check.All(h).Violations {
		violations = append(violations, v.Promise+": "+v.Text)
	}
	if len(violations) > 0 {
		r.failf(History, "%s", strings.Join(violations, "\n"))
	}
	totals := w.recorder.Totals()
	r.t.Logf("    history checked: %d writes, %d reads, %d leases", totals.Writes, totals.Reads, len(h.Leases))
}

// markEnd makes the last write of the history and returns its revision.
func (r *run) markEnd(m *machine) (revision int64) {
	w, attempts := r.workload, 0
	r.eventually(Available, m.name+" acknowledges the last write", func(ctx context.Context) error {
		attempts++
		op := &history.Op{Member: m.name, Kind: history.Put, Key: w.prefix + "end", Value: fmt.Sprint("end-", attempts), Outcome: history.Unknown}
		w.recorder.Begin(op)
		defer w.recorder.End(op)
		response, err := m.admin.Put(ctx, &pb.PutRequest{Key: []byte(op.Key), Value: []byte(op.Value)})
		if err == nil {
			revision = response.Header.Revision
			op.Outcome, op.Revision, op.Term = history.OK, revision, response.Header.RaftTerm
		}
		return err
	})
	return revision
}

// witness runs the drills' online checker, so that most violations fail the step that caused them.
type witness struct {
	// The recorder serializes the access to these two.
	live           *check.Live
	ignoresLeaders bool

	mu        sync.Mutex
	first     *history.Violation
	delivered map[string]int64 // by machine: the highest revision that it has sent to a watcher
}

func (w *witness) Op(op *history.Op)        { w.note(w.live.Op(*op)) }
func (w *witness) Closed(on *history.Watch) { w.live.Close(on) }

func (w *witness) Poll(p history.Poll) {
	if w.ignoresLeaders {
		p.Leader = 0
	}
	w.note(w.live.Poll(p))
}

func (w *witness) Batch(on *history.Watch, b history.Batch) {
	w.note(w.live.Batch(on, b))
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range b.Events {
		w.delivered[on.Member] = max(w.delivered[on.Member], e.Revision)
	}
}

func (w *witness) note(v *history.Violation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.first == nil {
		w.first = v
	}
}

func (w *witness) violation() *history.Violation {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.first
}

func (w *witness) hasDelivered(m *machine, revision int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := w.delivered[m.name]; got < revision {
		return fmt.Errorf("its watchers are at revision %d, want %d", got, revision)
	}
	return nil
}
