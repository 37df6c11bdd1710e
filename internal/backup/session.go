package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/source"
)

// beginAgain is the time between two attempts to begin a chain while the old one goes on. Each may fetch a whole snapshot.
const beginAgain = 10 * time.Minute

// session follows one member. It has a keeper for the chain that goes on, and one for the chain that begins.
type session struct {
	*run
	member        string
	src           Source
	events        chan event // from keepers, of which each sends three at most
	current, next *keeper
	again         <-chan time.Time // when to begin a chain again
	diverged      bool             // the source lacks history that the newest complete chain has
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
	newest, ok, err := s.dest.claim(ctx, at.ClusterID)
	switch {
	case err != nil:
		return err
	case ok:
		s.current = s.start(ctx, func(ctx context.Context, k *keeper) error { return k.resume(ctx, newest) })
	default:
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
			if s.next == nil {
				s.begin(ctx)
			}
		}
	}
}

func (s *session) start(ctx context.Context, work func(context.Context, *keeper) error) *keeper {
	ctx, cancel := context.WithCancel(ctx)
	k := &keeper{run: s.run, src: s.src, events: s.events, stop: cancel, done: make(chan struct{})}
	go func() {
		defer close(k.done)
		defer cancel()
		k.tell(ended, work(ctx, k))
	}()
	return k
}

// begin begins a new chain, or has it begun as soon as the member may be asked for a snapshot.
func (s *session) begin(ctx context.Context) {
	if wait := s.run.wait(s.member); wait > 0 {
		s.again = time.After(wait)
		return
	}
	diverged := s.diverged
	s.next = s.start(ctx, func(ctx context.Context, k *keeper) error { return k.begin(ctx, diverged) })
}

// handle returns the error that ends the session. Keepers that were replaced have no say.
func (s *session) handle(ctx context.Context, e event) error {
	switch {
	case e.from != s.current && e.from != s.next:
	case e.what == due && s.next == nil:
		s.begin(ctx)
	case e.what == ended && e.from == s.current && errors.Is(e.err, errUnfit):
		s.Report("%v. A new chain begins", e.err)
		if s.diverged = errors.Is(e.err, errDiverged); s.diverged {
			s.Warn("%s lacks history that %s has. Both histories are kept; `quorumctl backup status` explains "+
				"how to choose one", s.member,
				e.from.chain.Name)
		}
		if s.current = nil; s.next == nil {
			s.begin(ctx)
		}
	case e.what == ended && source.IsDamage(e.err): // another member may do, also for the chain that goes on
		s.damaged[s.member] = time.Now()
		return fmt.Errorf("%s: %w", s.member, e.err)
	case e.what == ended && e.from == s.next && s.current != nil:
		s.next, s.again = nil, time.After(beginAgain)
		s.Stats.Failures.Add(1)
		s.report(fmt.Errorf("start a new chain: %w", e.err))
	case e.what == ended:
		return e.err
	case e.what == complete:
		s.failures, s.trouble = 0, ""
		s.Report("%s is up to date, and follows every write", e.from.chain.Name)
		if e.from == s.next {
			return s.replace(ctx)
		}
	}
	return nil
}

// replace ends the old chain, as the new one has all that was written, and deletes what is too old.
func (s *session) replace(ctx context.Context) error {
	s.leave(s.current)
	s.current, s.next, s.diverged = s.next, nil, false
	retired, err := s.dest.retire(ctx, s.current.chain)
	for _, name := range retired {
		s.Report("%s is deleted: it ended before the retention period (--keep)", name)
	}
	return err
}

// leave ends a keeper, if there is one.
func (s *session) leave(k *keeper) {
	if k == nil {
		return
	}
	k.stop()
	<-k.done
}
