package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	syncInterval = time.Second
	// finishLimit bounds the last check of a keeper that ends. It is shorter than goodbye.
	finishLimit = 3 * time.Second
	// readAhead is how many revisions wait for the answers about their leases.
	readAhead = 32
	// GuessedLeaseTTL is the time to live, in seconds, of a lease that had ended before anybody could ask for it.
	GuessedLeaseTTL = 60
	// knownLeases bounds the memory. A lease may be noted twice.
	knownLeases = 1 << 20
)

// errUnfit means that a chain cannot go on: its source has another history, or not enough of it.
var errUnfit = errors.New("the chain cannot be continued")

// errDiverged means that the source lacks history that the chain has.
var errDiverged = errors.New("the source was restored, or lost its data")

func diverged(format string, args ...any) error {
	return fmt.Errorf("%w: %s: %w", errUnfit, fmt.Sprintf(format, args...), errDiverged)
}

// keeper writes one chain.
type keeper struct {
	*run
	src   Source
	chain chain.Chain
	first int64        // the first revision of the chain, or near it
	base  atomic.Int64 // revision of the snapshot, once that is whole
	out   output       // nil until there is something to write

	events chan<- event  // to the session
	stop   func()        // called by the session
	done   chan struct{} // closed behind the last event
}

func (k *keeper) tell(what happening, err error) { k.events <- event{k, what, err} }

// resume goes on with a chain.
func (k *keeper) resume(ctx context.Context, h Head) error {
	k.chain = h.Chain
	existing, err := k.dest.reopen(h)
	if err != nil {
		return err
	}
	earlier := existing.recorded()
	if err := k.compare(ctx, h.Mark, earlier.last); err != nil {
		return err
	}
	end, err := existing.end(ctx)
	if err != nil {
		return err
	}
	at, err := k.src.Newest(ctx)
	if err != nil {
		return err
	}
	if at.Revision < end.last.Number {
		return diverged(wentBack, at.Revision, end.last.Number)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next, err := k.recognise(ctx, cancel, end.last)
	if err != nil {
		return err
	}
	if err := end.out.start(end.last.Number); err != nil {
		return err
	}
	k.out, k.first = end.out, end.first
	k.base.Store(end.last.Number)
	return k.keep(ctx, cancel, &earlier, next)
}

const wentBack = "the source is at revision %d, but had already reached revision %d"

// compare verifies that the source is not behind the chain's mark, if it has one, and its last check. That works even if the snapshot
// or the revisions of the chain are corrupt or encrypted.
func (k *keeper) compare(ctx context.Context, mark *chain.Mark, last chain.Check) error {
	at, err := k.src.Newest(ctx)
	if err != nil {
		return err
	}
	seen := last.Revision
	if mark != nil {
		seen = max(seen, mark.Revision)
	}
	switch auth, err := k.src.AuthVersion(ctx); {
	case err != nil:
		return err
	case at.Revision < seen:
		return diverged(wentBack, at.Revision, seen)
	case auth.Revision != 0 && auth.Compare(last.Auth) < 0:
		return diverged("the source has older users than the backup")
	}
	return nil
}

// recognise begins to watch at the newest revision of the chain, which must be the same in the source.
func (k *keeper) recognise(ctx context.Context, cancel func(), last source.Revision) (source.Next, error) {
	var late atomic.Bool
	timer := time.AfterFunc(patience, func() {
		late.Store(true)
		cancel()
	})
	defer timer.Stop()
	next, err := k.src.Follow(ctx, last.Number, false)
	var there source.Revision
	if err == nil {
		there, err = next()
	}
	switch {
	case late.Load():
		return nil, fmt.Errorf("%w: the source did not return revision %d in time", errUnfit, last.Number)
	case errors.Is(err, source.ErrCompacted):
		return nil, fmt.Errorf("%w: %w", errUnfit, err)
	case err != nil:
		return nil, err
	case there.Number != last.Number, !slices.EqualFunc(there.Events, last.Events, sameEvent):
		return nil, diverged("revision %d differs between the source and the backup", last.Number)
	}
	return next, nil
}

func sameEvent(a, b *mvccpb.Event) bool { return proto.Equal(a, b) }

// begin begins a chain. The watch comes before the snapshot: what lies between them could be compacted.
func (k *keeper) begin(ctx context.Context, diverged bool) error {
	if r := k.room.Load(); r != nil && time.Since(r.at) < beginAgain {
		if err := k.dest.probe(ctx, r.bytes); err != nil { // before the server reads all that it has
			return err
		}
	}
	at, err := k.src.Newest(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next, err := k.src.Follow(ctx, at.Revision+1, false)
	if err != nil {
		return err
	}
	stream, err := k.src.Snapshot(ctx)
	if err != nil {
		return err
	}
	begun := &begunStream{Stream: stream}
	if begun.first, err = stream.Recv(); err != nil {
		return err
	}
	if k.chain, k.out, err = k.dest.create(ctx, at, diverged); err != nil {
		return err
	}
	k.Stats.Chains.Add(1)
	if err = k.out.start(at.Revision); err == nil {
		k.first = at.Revision
		err = k.keep(ctx, cancel, nil, next, func() error { return k.fetch(ctx, begun, at.ClusterID) })
	}
	return errors.Join(err, k.out.discardUnfinished(ctx))
}

// begunStream gives back the first message, which was read already.
type begunStream struct {
	snapfile.Stream
	first *pb.SnapshotResponse
}

func (s *begunStream) Recv() (*pb.SnapshotResponse, error) {
	if first := s.first; first != nil {
		s.first = nil
		return first, nil
	}
	return s.Stream.Recv()
}

// fetch saves the snapshot.
func (k *keeper) fetch(ctx context.Context, stream snapfile.Stream, cluster uint64) error {
	var begins sync.Once // when there is room for it
	var size, stored int64
	revision, err := k.out.saveBase(ctx, stream, snapfile.Options{
		Began: func(total int64) {
			size = total
			k.room.Store(&room{total, time.Now()})
		},
		Received: func(bytes int) {
			begins.Do(func() { k.Begins(cluster, k.chain.Name) })
			stored += int64(bytes)
			k.Progress(k.chain.Name, stored, size)
		},
	})
	if err == nil {
		k.base.Store(revision)
	}
	return err
}

// keep writes what the watch gives, until something fails or ctx ends. That also ends the watch, whose context it must be. earlier is
// the journal of a chain that is resumed. fetch saves the snapshot of a new chain.
func (k *keeper) keep(ctx context.Context, cancel func(), earlier *journalState, next source.Next, fetch ...func() error) error {
	k.writes.Store(true)
	j := &journal{journalWriter: k.out}
	if earlier != nil {
		j.state = *earlier
	}
	users := newAuthSaver(k, j)
	poll := newPoller(k, j, earlier, users.wake)
	g, failed := errgroup.WithContext(ctx)
	defer context.AfterFunc(failed, cancel)()  // not before the group has noted why: the others fail by it
	prepared := make(chan prepared, readAhead) // from follow to write, never closed
	marks := make(chan chain.Check, 1)         // from the poller to tend, never closed
	g.Go(func() error { return k.follow(ctx, next, prepared, poll.wake) })
	g.Go(func() error { return write(ctx, k.out, prepared) })
	g.Go(func() error { return poll.run(ctx, marks) })
	g.Go(func() error { return k.tend(ctx, j, marks) })
	g.Go(func() error {
		for _, f := range fetch {
			if err := f(); err != nil {
				return err
			}
		}
		return users.run(ctx)
	})
	err := g.Wait()
	if k.base.Load() != 0 && !errors.Is(err, ErrTakenOver) {
		if last := k.finish(ctx, j, poll, users); source.IsDenied(errors.Join(err, last)) {
			err = errors.Join(err, j.addLockout(k.now()))
		}
	}
	return errors.Join(err, k.out.close(ctx))
}

// finish checks the source once more, so that a change of users just before a stop is saved, or at least recorded as missing. A change
// that locks the backup out ends the keeper, too. The error is not a failure of the keeper: the connection is often the reason for
// the end.
func (k *keeper) finish(ctx context.Context, j *journal, poll *poller, users *authSaver) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishLimit)
	defer cancel()
	c, err := poll.check(ctx, true)
	if err == nil {
		err = users.save(ctx)
	}
	if err == nil && k.out.sync(ctx) == nil && k.has(j, c) {
		_ = k.mark(ctx, c)
	}
	if j.lacksAuth() {
		k.Warn("users or roles have changed, and %s lacks that change until the backup runs again: %v", k.chain.Name,
			cmp.Or(err, errors.New("they changed again during the last download")))
	}
	return err
}

// has reports whether the chain has everything that the source had at a check.
func (k *keeper) has(j *journal, c chain.Check) bool {
	_, markable := k.out.revisions()
	base := k.base.Load()
	return base != 0 && max(base, markable) >= c.Revision && j.hasAuth(c.Auth)
}

// prepared is a revision with the leases that it needs. Their answers may still be on the way.
type prepared struct {
	chain.Record
	leases []<-chan lookup
}

// lookup is the answer about a lease.
type lookup struct {
	lease   *pb.LeaseGrantRequest
	guessed bool
	err     error
}

// follow reads the watch, and calls arrived for each revision.
func (k *keeper) follow(ctx context.Context, next source.Next, out chan<- prepared, arrived func()) error {
	known := map[int64]bool{}
	for {
		r, err := next()
		if errors.Is(err, source.ErrCompacted) { // the folder or the network is slower than the writes
			return fmt.Errorf("%w: %w", errUnfit, err)
		}
		if err != nil {
			return err
		}
		arrived()
		p := prepared{Record: chain.Record{Time: k.now(), Revision: &pb.WatchResponse{Events: r.Events}}}
		for _, e := range r.Events {
			if id := e.GetKv().GetLease(); id != 0 && !known[id] {
				if len(known) == knownLeases {
					clear(known)
				}
				known[id] = true
				p.leases = append(p.leases, k.lookUp(ctx, id))
			}
		}
		select {
		case out <- p:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// lookUp asks for the time to live of a lease. At most readAhead revisions have such questions.
func (k *keeper) lookUp(ctx context.Context, id int64) <-chan lookup {
	answer := make(chan lookup, 1)
	go func() { // ends with ctx
		ttl, err := k.src.LeaseTTL(ctx, id)
		answer <- lookup{&pb.LeaseGrantRequest{ID: id, TTL: cmp.Or(ttl, GuessedLeaseTTL)}, ttl == 0, err}
	}()
	return answer
}

func write(ctx context.Context, out output, in <-chan prepared) error {
	var records []chain.Record
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case p := <-in:
			records = records[:0]
			for _, answer := range p.leases {
				l := <-answer
				if l.err != nil {
					return l.err
				}
				records = append(records, chain.Record{Time: p.Time, Lease: l.lease, GuessedTTL: l.guessed})
			}
			if err := out.append(ctx, append(records, p.Record)...); err != nil {
				return err
			}
		}
	}
}

// tend syncs, and marks the chain as complete.
func (k *keeper) tend(ctx context.Context, j *journal, marks <-chan chain.Check) error {
	ticks := time.NewTicker(syncInterval)
	defer ticks.Stop()
	begun := time.Now()
	var isDue, isComplete bool
	for m := (chain.Check{}); ; {
		waiting := marks // nil while there is a mark to be made
		if m.Revision != 0 {
			waiting = nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case m = <-waiting:
		case <-ticks.C:
		}
		if err := k.out.sync(ctx); err != nil {
			return err
		}
		last, _ := k.out.revisions()
		if m.Revision != 0 && k.has(j, m) {
			if err := k.mark(ctx, m); err != nil {
				return err
			}
			if m = (chain.Check{}); !isComplete {
				isComplete = true
				k.tell(complete, nil)
			}
		}
		if old := max(time.Since(begun), k.now().Sub(k.chain.Began)) >= k.chainAge; !isDue && (old || last-k.first >= chainRevisions) {
			isDue = true
			k.tell(due, nil)
		}
	}
}

func (k *keeper) mark(ctx context.Context, c chain.Check) error {
	err := k.out.mark(ctx, c)
	if err == nil {
		k.Stats.noteMark(chain.Mark{Revision: c.Revision, Time: c.Asked})
	}
	return err
}
