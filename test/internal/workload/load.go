package workload

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// KV is what the load needs of a client; *clientv3.Client has it. Safe from any goroutine.
type KV interface {
	Put(ctx context.Context, key, value string, opts ...clientv3.OpOption) (*clientv3.PutResponse, error)
	Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error)
}

// Target is one node as the load sees it.
type Target struct {
	Client KV
	// Generation tells one process of the node from the next: equal before and after a request, the same process
	// answered. nil when the node never restarts.
	Generation func() int64
}

// Config describes a load.
type Config struct {
	Targets []Target
	Any     KV // a client of all nodes; half of the writers use it. nil: all writers stay with one node
	Writers int
	Readers int
	Timeout time.Duration // of one request; default 5 s
	Pace    time.Duration // between two writes of a writer, and two reads of a reader; 0: none
	Seed    uint64
}

// pause is how long a writer or reader stands back after an error: it bounds the attempts against a node that is down.
const pause = 20 * time.Millisecond

// Load is a running load.
type Load struct {
	Ledger *Ledger

	cfg       Config
	begin     time.Time
	reads     atomic.Int64
	failed    failures
	recovered time.Time // used only by the test's goroutine
	ctx       context.Context
	cancel    context.CancelFunc
	workers   sync.WaitGroup
}

// Start begins to write and read. Stop ends it.
func Start(cfg Config) *Load {
	if cfg.Timeout == 0 {
		cfg.Timeout = 5 * time.Second
	}
	l := &Load{Ledger: NewLedger(cfg.Writers), cfg: cfg, begin: time.Now()}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	for w := range cfg.Writers {
		client := cfg.Targets[w%len(cfg.Targets)].Client
		if cfg.Any != nil && w%2 == 1 {
			client = cfg.Any
		}
		l.workers.Go(func() { l.write(w, client) })
	}
	for r := range cfg.Readers {
		rng := rand.New(rand.NewPCG(cfg.Seed, uint64(r)))
		l.workers.Go(func() { l.read(rng) })
	}
	return l
}

// Stop ends the load and waits for it. Requests under way get their answer or their timeout, so that a late
// acknowledgement is still one.
func (l *Load) Stop() {
	l.cancel()
	l.workers.Wait()
}

// AwaitAcks waits for so many acknowledgements more.
func (l *Load) AwaitAcks(more int64, timeout time.Duration) error {
	begin := l.Ledger.Acked()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	reached := l.Ledger.reached(begin + more)
	if reached == nil {
		return nil
	}
	select {
	case <-reached:
		return nil
	case <-timer.C:
		return fmt.Errorf("%d of %d acknowledgements within %v", l.Ledger.Acked()-begin, more, timeout)
	}
}

// Failed returns the number of requests that were answered with an error, or not in time.
func (l *Load) Failed() int64 { return int64(len(l.failed.list())) }

// NoteRecovery records that all members serve again after an outage.
func (l *Load) NoteRecovery() { l.recovered = time.Now() }

// FailuresDuring returns the requests that fail while f runs, except those that began before the last NoteRecovery. A request to a
// member that is down waits for a connection, so it can time out seconds after that member has returned.
func (l *Load) FailuresDuring(f func()) []Failure {
	before := l.Failed()
	f()
	return slices.DeleteFunc(l.failed.list()[before:], func(f Failure) bool { return f.Began.Before(l.recovered) })
}

// String sums the load up.
func (l *Load) String() string {
	return fmt.Sprintf("%d writes acknowledged, %d reads, %d requests failed", l.Ledger.Acked(), l.reads.Load(), l.Failed())
}

func (l *Load) write(writer int, client KV) {
	for n := 0; l.ctx.Err() == nil; n++ {
		key, began := Key(writer, n), time.Now()
		op := history.Op{Client: writer, Kind: history.Put, Key: key, Value: Value(key), Begin: began.Sub(l.begin), Outcome: history.Unknown}
		ctx, cancel := context.WithTimeout(context.Background(), l.cfg.Timeout)
		response, err := client.Put(ctx, key, op.Value)
		cancel()
		if op.End = time.Since(l.begin); err != nil { // it may be applied or not, now or later
			l.Ledger.record(op)
			l.failed.add(fmt.Sprintf("put of writer %d", writer), began, err)
			l.standBack()
			continue
		}
		op.Outcome, op.Revision = history.OK, response.Header.Revision
		l.Ledger.record(op)
		if l.cfg.Pace > 0 {
			wait(l.ctx, l.cfg.Pace)
		}
	}
}

func (l *Load) read(rng *rand.Rand) {
	for l.ctx.Err() == nil {
		node, began := rng.IntN(len(l.cfg.Targets)), time.Now()
		var err error
		if rng.IntN(4) == 0 {
			err = l.get(node, history.Stale, "w", clientv3.WithSerializable())
		} else {
			err = l.get(node, history.Get, cmp.Or(l.Ledger.lastAcked(rng.IntN(l.cfg.Writers)), "w"))
		}
		l.reads.Add(1)
		if l.cfg.Pace > 0 {
			wait(l.ctx, l.cfg.Pace)
		}
		if err != nil {
			l.failed.add(fmt.Sprintf("read from node %d", node), began, err)
			l.standBack()
		}
	}
}

// get records a successful read.
func (l *Load) get(node int, kind history.Kind, key string, options ...clientv3.OpOption) error {
	target := l.cfg.Targets[node]
	op := history.Op{Member: fmt.Sprint("node ", node), Kind: kind, Key: key, Outcome: history.OK, Begin: time.Since(l.begin)}
	if target.Generation != nil {
		op.Process = int(target.Generation())
	}
	ctx, cancel := context.WithTimeout(context.Background(), l.cfg.Timeout)
	defer cancel()
	response, err := target.Client.Get(ctx, key, options...)
	if err != nil {
		return err
	}
	op.End, op.Revision = time.Since(l.begin), response.Header.Revision
	if target.Generation != nil && int(target.Generation()) != op.Process {
		op.Process = -int(op.End) // either process may have responded
	}
	for _, kv := range response.Kvs { // more than one yields a value that was never written
		op.Found, op.ModRevision = op.Found+string(kv.Value), kv.ModRevision
	}
	l.Ledger.record(op)
	return nil
}

func (l *Load) standBack() { standBack(l.ctx) }
