package backup

import (
	"context"
	"errors"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/source"
)

// beginAgain is the longest time between two attempts to begin a chain, and the time while the old chain goes on.
const beginAgain = 10 * time.Minute

// session follows one member. It has a keeper for the run's current chain, and one for its pending chain.
type session struct {
	*run
	member       string
	src          Source
	events       chan event // from keepers, of which each sends three at most
	active, next *keeper
	again        <-chan time.Time // when to begin a chain again
	verdict      error            // why the current chain cannot be continued
}

// event is what a keeper tells its session.
type event struct {
	from *keeper
	what happening
	err  error // of ended
}

type happening int

const (
	complete happening = iota // the chain has all that was written until now, for the first time
	due                       // it is old or long enough
	ended
)

func (s *session) follow(ctx context.Context) error {
	at, err := s.src.Newest(ctx)
	if err != nil {
		return err
	}
	pending := s.pending
	if pending != nil && pending.ClusterID != at.ClusterID {
		return s.failed(ctx, diverged("the source is now cluster %x", at.ClusterID))
	}
	if pending == nil || !pending.sole {
		if err := s.claim(ctx, s.src, at.ClusterID); err != nil {
			return err
		}
		if current := s.current; current != nil {
			s.active = s.start(ctx, func(ctx context.Context, k *keeper) error { return k.resume(ctx, current) })
		}
	}
	if pending != nil {
		s.next = s.start(ctx, func(ctx context.Context, k *keeper) error { return k.resume(ctx, pending) })
	} else if s.active == nil {
		s.begin(ctx)
	}
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case e := <-s.events:
			if err := s.handle(ctx, e); err != nil {
				return err
			}
		case <-s.again:
			if s.active == nil && s.next == nil { // nothing has followed the source, so the next session must compare it again
				return nil
			}
			s.begin(ctx)
		}
	}
}

func (s *session) start(ctx context.Context, work func(context.Context, *keeper) error) *keeper {
	ctx, cancel := context.WithCancel(ctx)
	k := &keeper{run: s.run, member: s.member, src: s.src, events: s.events, stop: cancel, done: make(chan struct{})}
	go func() {
		defer close(k.done)
		defer cancel()
		k.tell(ended, work(ctx, k))
	}()
	return k
}

// begin begins a new chain, or has it begun as soon as the member may be asked for a snapshot.
func (s *session) begin(ctx context.Context) {
	if s.next != nil {
		return
	}
	if wait := max(time.Until(s.damaged[s.member]), time.Until(s.nextSnapshot)); wait > 0 {
		s.again = time.After(wait)
		return
	}
	verdict, sole := s.verdict, s.active == nil
	s.again, s.next = nil, s.start(ctx, func(kept context.Context, k *keeper) error { return k.begin(kept, ctx, verdict, sole) })
}

// handle returns the error that ends the session. Keepers that were replaced have no say.
func (s *session) handle(ctx context.Context, e event) error {
	switch {
	case e.from != s.active && e.from != s.next:
	case e.what == due:
		s.begin(ctx)
	case e.what == complete:
		s.failures = 0
		s.Report("%s is up to date, and follows every write", e.from.out.Name)
		if e.from == s.next {
			s.replace(ctx)
		}
	case errors.Is(e.err, ErrTakenOver), ctx.Err() != nil:
		return e.err
	case e.from == s.next:
		s.next = nil
		return s.failed(ctx, e.err)
	case errors.Is(e.err, errUnfit):
		s.active, s.verdict = nil, e.err
		s.explain(e.from.out)
		s.begin(ctx)
	default:
		return e.err
	}
	return nil
}

// explain says why the current chain ends.
func (s *session) explain(o *output) {
	if _, broken := errors.AsType[brokenError](s.verdict); broken {
		s.Stats.Failures.Add(1)
		s.Warn("%s: %v. A new chain begins", o.Name, s.verdict)
		return
	}
	s.Report("%v. A new chain begins", s.verdict)
	if errors.Is(s.verdict, errDiverged) {
		s.Warn("%s lacks history that %s has. Both histories are kept; `quorumctl backup status` explains how to choose one", s.member, o.Name)
	}
}

// failed handles the end of the pending chain's keeper.
func (s *session) failed(ctx context.Context, err error) error {
	if o := s.pending; o != nil {
		changed := errors.Is(err, errDiverged) || errors.Is(err, errUnproven)
		if changed && o.sole { // the snapshot may be the only copy of the earlier history
			_ = o.await(ctx) // salvage sees the error
			if failed := s.salvage(ctx); failed != nil || s.pending == nil {
				return errors.Join(err, failed)
			}
		}
		if _, failed := o.result(); failed == nil && !errors.Is(err, errUnfit) {
			return err // the next session continues the chain
		}
	} else if _, requested := errors.AsType[*SnapshotError](err); !requested && s.active == nil {
		return err
	}
	needsOtherMember := source.IsDamage(err) || errors.Is(err, ErrStalled)
	if err = s.abandon(ctx, err); s.active == nil || needsOtherMember {
		return err
	}
	s.again = time.After(beginAgain)
	s.Stats.Failures.Add(1)
	s.report(&SnapshotError{errors.Unwrap(err), beginAgain})
	return nil
}

// replace ends the old chain, as the new one has all that was written, and deletes what is too old. A failure to delete is only a
// warning, because the backup may lack the permission on purpose.
func (s *session) replace(ctx context.Context) {
	s.leave(s.active)
	s.flush(ctx)
	s.active, s.next, s.verdict = s.next, nil, nil
	s.setCurrent(s.pending)
	if err := s.retire(ctx, s.current.Chain); err != nil && ctx.Err() == nil {
		s.Warn("expired chains were not deleted, and the backup continues: %v. If a lifecycle rule deletes them, use --keep forever", err)
	}
}

// leave ends a keeper, if there is one.
func (s *session) leave(k *keeper) {
	if k != nil {
		k.stop()
		<-k.done
	}
}
