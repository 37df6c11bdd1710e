package backup

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	// finishLimit bounds the last check of a keeper that ends. It is shorter than goodbye.
	finishLimit = 3 * time.Second
	// readAhead is how many revisions wait for the answers about their leases.
	readAhead = 32
)

// keeper writes one chain from one member.
type keeper struct {
	*run
	member string
	src    Source
	out    *output // nil until there is something to write

	newest         atomic.Int64 // the source's revision at the last check
	awaited        atomic.Int64 // the revision for which follow waits; 0 while it waits for the destination
	audited        atomic.Bool  // the last audit has found the chain intact
	nudge, drained signal       // to tend when it has work, and from tend when the buffer may have room

	events chan<- event  // to the session
	stop   func()        // called by the session
	done   chan struct{} // closed behind the last event
}

func (k *keeper) tell(what happening, err error) { k.events <- event{k, what, err} }

// resume goes on with a chain, if the source has the same history.
func (k *keeper) resume(ctx context.Context, o *output) error {
	k.out = o
	tail, seen := o.End()
	if tail.MAC == "" && o.written { // only the snapshot has the last revision
		if err := o.await(ctx); err != nil {
			return err
		}
		tail, seen = o.End()
	}
	seen.Revision = max(seen.Revision, o.Manifest().Revision)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next, err := recognise(ctx, cancel, k.src, k.HistoryKey, o.Chain, tail, seen, k.watchLimit())
	if err == nil && o.broken != nil {
		err = unfit(o.broken)
	}
	if errors.Is(err, errUnfit) && !o.written {
		o.stopTask()
	}
	if err != nil {
		return err
	}
	return k.keep(ctx, cancel, next, true)
}

// begin begins a chain. The watch comes before the snapshot: what lies between them could be compacted. A snapshot that has arrived is
// stored until lasting ends, even if the keeper ends earlier.
func (k *keeper) begin(ctx, lasting context.Context, verdict error, sole bool) error {
	at, err := k.src.Newest(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next, err := startWatch(ctx, cancel, k.src, at.Revision+1)
	if err != nil {
		return err
	}
	limit := doubled(snapfile.Patience, k.Stats.FailedSnapshots.Load())
	begun, err := within(limit, cancel, "the snapshot", func() (*begunStream, error) { return beginSnapshot(ctx, k.src) })
	if err == nil {
		k.out, err = k.create(ctx, at, verdict)
	}
	if err != nil {
		return &SnapshotError{Err: err}
	}
	k.out.sole, k.pending = sole, k.out
	k.out.startTask(lasting, func(ctx context.Context) error { return k.saveBase(ctx, k.out, begun) })
	return k.keep(ctx, cancel, next, false)
}

// begunStream gives back the first message, which was read already.
type begunStream struct {
	snapfile.Stream
	first *pb.SnapshotResponse
}

func beginSnapshot(ctx context.Context, src Source) (*begunStream, error) {
	stream, err := src.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	first, err := stream.Recv()
	return &begunStream{stream, first}, err
}

func (s *begunStream) Recv() (*pb.SnapshotResponse, error) {
	if first := s.first; first != nil {
		s.first = nil
		return first, nil
	}
	return s.Stream.Recv()
}

// keep writes what the watch gives, until something fails or ctx ends. That also ends the watch, whose context it must be.
func (k *keeper) keep(ctx context.Context, cancel func(), next source.Next, resumed bool) error {
	k.writes.Store(true)
	k.out.written, k.nudge, k.drained = true, newSignal(), newSignal()
	users := newAuthSaver(k)
	poll := newPoller(k, resumed, users.wake)
	g, failed := errgroup.WithContext(ctx)
	defer context.AfterFunc(failed, cancel)()  // not before the group has noted why: the others fail by it
	prepared := make(chan prepared, readAhead) // from follow to write, never closed
	marks := make(chan chain.Check, 1)         // from the poller to tend, never closed
	g.Go(func() error { return k.follow(ctx, next, prepared, poll.wake) })
	g.Go(func() error { return k.write(ctx, prepared) })
	g.Go(func() error { return k.detectStall(ctx) })
	g.Go(func() error { return k.watchLeases(ctx) })
	g.Go(func() error { return poll.run(ctx, marks) })
	g.Go(func() error { return k.tend(ctx, marks) })
	g.Go(func() error {
		if !k.out.hasMark() { // the task stores the snapshot
			if err := k.out.await(ctx); err != nil {
				return err
			}
		}
		g.Go(func() error { return k.audit(ctx) })
		g.Go(func() error { return users.run(ctx) })
		if err := k.out.await(ctx); err != nil && ctx.Err() == nil {
			return unfit(brokenError{err})
		}
		return nil
	})
	err := g.Wait()
	if broken, ok := errors.AsType[brokenError](err); ok {
		k.out.broken = broken
	} else if k.out.Manifest().Base.Revision != 0 && !errors.Is(err, ErrTakenOver) {
		if last := k.finish(ctx, poll, users); source.IsDenied(errors.Join(err, last)) {
			err = errors.Join(err, k.out.AddLockout(k.now()))
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), uploadLimit)
		defer cancel()
		_ = k.out.Flush(ctx) // the run repeats it
	}
	return err
}

// finish checks the source once more, so that a change of users just before a stop is saved, or at least recorded as missing. A change
// that locks the backup out ends the keeper, too. The error is not a failure of the keeper: the connection is often the reason for
// the end.
func (k *keeper) finish(ctx context.Context, poll *poller, users *authSaver) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishLimit)
	defer cancel()
	c, err := poll.check(ctx, true)
	if err == nil {
		err = users.save(ctx)
	}
	if err == nil && k.canMark(c) {
		_ = k.mark(ctx, k.out, c)
	}
	if err == nil {
		k.recordEndedLeases(ctx)
	}
	if k.out.LacksAuth() {
		k.Warn("users or roles have changed, and %s lacks that change until the backup runs again: %v", k.out.Name,
			cmp.Or(err, errors.New("they changed again during the last download")))
	}
	return err
}

// prepared is a revision with the leases that it needs. Their answers may still be on the way.
type prepared struct {
	chain.Record
	leases []*lookup
}

// follow reads the watch, and calls arrived for each revision.
func (k *keeper) follow(ctx context.Context, next source.Next, out chan<- prepared, arrived func()) error {
	keys, lookups := newLeasedKeys(), leaseLookups{src: k.src, newest: k.newest.Load}
	tail, _ := k.out.End()
	for last := tail.Revision; ; {
		k.awaited.Store(last + 1)
		r, err := next()
		k.awaited.Store(0)
		last = r.Number
		if errors.Is(err, source.ErrCompacted) { // the folder or the network is slower than the writes
			return unfit(err)
		}
		if err != nil {
			return err
		}
		arrived()
		p := prepared{Record: chain.Record{Time: k.now(), Revision: &pb.WatchResponse{Events: r.Events}}}
		for _, id := range keys.apply(r.Events) {
			p.leases = append(p.leases, lookups.after(ctx, r.Number, id))
		}
		select {
		case out <- p:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// write buffers the revisions. It waits while the buffer is full, so the keeper stops reading the watch.
func (k *keeper) write(ctx context.Context, in <-chan prepared) error {
	var records []chain.Record
	for {
		next := in
		if k.out.IsFull() {
			next = nil
			k.nudge.wake()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-k.drained:
		case p := <-next:
			records = records[:0]
			for _, l := range p.leases {
				<-l.done
				if l.err != nil {
					return l.err
				}
				records = append(records, leaseRecord(p.Time, l.id, l.ttl))
			}
			if err := k.out.AddRevision(append(records, p.Record)...); err != nil {
				return err
			}
			for _, l := range p.leases {
				k.out.leases.set(l.ttl != 0, l.id)
			}
		}
	}
}
