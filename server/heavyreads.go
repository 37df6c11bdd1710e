package server

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/pacing"
	"github.com/quorumkv/quorumkv/server/internal/admission"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/internal/timing"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

const (
	// keyWork is the cost of visiting one index entry, in bytes of values that take as long to read.
	keyWork = 128
	// smallWork is the most that a read may cost without being scheduled: 1,024 keys, or 128 KiB of values.
	smallWork = 128 << 10
	// maxHeavyReads bounds the expensive reads that run or wait. A member with little memory allows fewer.
	maxHeavyReads = 10_000

	// A read of bulkWork or more waits for earlier responses to drain while the pressure is above drainPressure. It looks again every
	// drainInterval, and gives them as long as its own response would take at drainRate, in bytes per second. Without that wait, responses
	// are built faster than busy CPUs send them, and both sides spend most of their time on page faults. The wait is bounded because an
	// earlier response may belong to a slow client.
	bulkWork      = 4 << 20
	drainPressure = 0.01
	drainInterval = 5 * time.Millisecond
	drainRate     = 32 << 20
)

// errOverloaded has the code Unavailable, after which etcd's clients back off and retry a read, on another member if they know one.
var errOverloaded = guards.ExpensiveReads.Reject(status.Error(codes.Unavailable, rpctypes.ErrorDesc(rpctypes.ErrGRPCRequestTooManyRequests)+
	": the queue of expensive reads is full, and this client has the most work in it; send fewer large reads at a time"))

// heavyReads is the scheduler of expensive reads, with its metrics.
type heavyReads struct {
	*admission.Scheduler
	pacer *pacing.Pacer
	// catchUp schedules the watches that read history from the state file. It limits only their concurrency. With pauses, or
	// queued behind lists, a watch could read history more slowly than clients write it, and would never catch up.
	catchUp *admission.Scheduler
	waited  prometheus.Histogram
	refused prometheus.Counter
}

func newHeavyReads(pacer *pacing.Pacer, most int, r prometheus.Registerer) *heavyReads {
	pause := func(worked time.Duration) time.Duration { return pacer.Pause(pacing.ExpensiveRead, worked) }
	h := &heavyReads{
		// Go polls the network promptly only while a processor is idle, so reads leave one free.
		Scheduler: admission.NewScheduler(admission.Config{Slots: max(runtime.GOMAXPROCS(0)-1, 1), MaxReads: most, Pause: pause}),
		pacer:     pacer,
		catchUp:   admission.NewScheduler(admission.Config{Slots: (runtime.GOMAXPROCS(0) + 1) / 2, MaxReads: most}),
		waited: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "quorumkv_expensive_reads_wait_seconds", Help: "Time that expensive reads spent in the queue.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 9),
		}),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "quorumkv_expensive_reads_refused_total", Help: "Total number of expensive reads rejected because the queue was full.",
		}),
	}
	r.MustRegister(h.waited, h.refused, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "quorumkv_expensive_reads_waiting", Help: "Number of expensive reads in the queue.",
	}, func() float64 {
		_, reads := h.Reads()
		_, watches := h.catchUp.Reads()
		return float64(reads + watches)
	}), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "quorumkv_small_requests_overdue_ratio",
		Help: "Share of recent time in which a small request was overdue beside expensive reads, compaction or defragmentation. " +
			"That work slows down as the ratio rises.",
	}, pacer.Pressure))
	return h
}

// start waits for a read's turn in s, which is one of the two schedulers.
func (h *heavyReads) start(ctx context.Context, s *admission.Scheduler, client *port.Visitor, work int64) (*admission.Read, error) {
	began := time.Now()
	turn, err := s.Start(ctx, client, work)
	if errors.Is(err, admission.ErrOverloaded) {
		h.refused.Inc()
		return nil, errOverloaded
	}
	h.waited.Observe(time.Since(began).Seconds())
	return turn, err
}

// awaitDrain is the backpressure between building and sending large responses. Sending is not scheduled, so without it responses pile up
// while the CPUs are short, and faulting in their memory delays small requests more than the reads do. The wait is bounded, because
// a response may also be stuck behind a slow client.
func (h *heavyReads) awaitDrain(turn *admission.Read, work int64, unsent func() int64) error {
	if work < bulkWork || turn.Preempts() {
		return nil
	}
	deadline := time.Now().Add(time.Duration(float64(work) / drainRate * float64(time.Second)))
	for h.pacer.Pressure() > drainPressure && unsent() > work/4 && time.Now().Before(deadline) {
		if err := turn.Wait(drainInterval); err != nil {
			return err
		}
	}
	return nil
}

// costOf estimates what a request reads. A read of one key is always small.
func costOf(v *mvcc.View, request any) mvcc.Cost {
	switch r := request.(type) {
	case *pb.RangeRequest:
		if len(r.RangeEnd) > 0 {
			return apply.RangeCost(v, r)
		}
	case *pb.TxnRequest:
		_, cost := likelyReads(v, r, smallWork)
		return cost
	case *pb.HashKVRequest:
		return mvcc.Cost{Bytes: v.LiveBytes()}
	}
	return mvcc.Cost{}
}

func workOf(c mvcc.Cost) int64 { return int64(c.Keys)*keyWork + c.Bytes }

// scheduled runs a read as inTurn does. If the read finds no memory for its response, scheduled waits for the memory without a view or a
// slot, and runs the read again on the newest view.
func scheduled[T any](
	ctx context.Context, a *api, v *apply.View, cost mvcc.Cost, read func(context.Context, *apply.View) (T, error),
) (resp T, err error) {
	resp, err = inTurn(ctx, a, v, cost, read)
	shortage, short := errors.AsType[memoryShortage](err)
	if !short {
		return resp, err
	}
	awaited := &responseMemory{budget: a.responses}
	defer awaited.release()
	for ; short; shortage, short = errors.AsType[memoryShortage](err) {
		if err = awaited.await(ctx, shortage.bytes); err != nil {
			return resp, err
		}
		if v, err = a.view(ctx, true); err != nil {
			return resp, err
		}
		resp, err = inTurn(context.WithValue(ctx, awaitedKey{}, awaited), a, v, cost, read)
	}
	return resp, err
}

// inTurn runs a small read at once on v. An expensive read waits for its turn, and then runs in slices on the newest view, which holds
// everything that v does. Keeping v would pin old revisions in memory for as long as the read waits.
func inTurn[T any](
	ctx context.Context, a *api, v *apply.View, cost mvcc.Cost, read func(context.Context, *apply.View) (T, error),
) (resp T, err error) {
	work, timer := workOf(cost), timing.Of(ctx)
	timer.Enter(timing.Apply)
	if work <= smallWork {
		return read(ctx, v)
	}
	queued := time.Now()
	turn, err := a.heavyReads.start(ctx, a.heavyReads.Scheduler, a.callers.Connection(ctx), work)
	if err == nil {
		defer turn.End()
		if ctx.Value(awaitedKey{}) == nil { // else it has just waited for the memory of earlier responses
			err = a.heavyReads.awaitDrain(turn, work, a.responses.Reserved)
		}
	}
	timer.Waited(timing.Queue, queued)
	if err != nil {
		return resp, err
	}
	if v, err = a.view(ctx, true); err != nil {
		return resp, err
	}
	paced := *v
	paced.KV = v.KV.Paced(func(keys, bytes int) error {
		defer timer.Waited(timing.Queue, time.Now())
		return turn.Pause(workOf(mvcc.Cost{Keys: keys, Bytes: int64(bytes)}))
	})
	return read(ctx, &paced)
}
