package top

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

const (
	// sizeEvery is how often the terminal is asked for its size. Not every system has a signal for that.
	sizeEvery = 100 * time.Millisecond
	// retryAfter is the pause before the next endpoint is asked.
	retryAfter = time.Second
)

// showLive runs the screen until the user ends it. The terminal stays as it is until a member has answered.
func showLive(run *program.Run, session *connection.Session, t *terminal, o options) error {
	stop := run.UntilSignal()
	defer stop.Release()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(stop.Ctx)
	defer cancel()

	changes, keys, failed := make(chan func()), make(chan []key), make(chan error, 1)
	s := newScreen(o, t.in != nil, func(work task) context.CancelFunc {
		ctx, cancel := context.WithCancel(ctx)
		running.Go(func() {
			work(ctx, func(change func()) {
				send(ctx, changes, func() {
					if ctx.Err() == nil {
						change()
					}
				})
			})
			send(ctx, changes, func() { cancel() }) // behind its last change
		})
		return cancel
	})
	s.start(func(ctx context.Context, apply func(func())) {
		if err := followAny(ctx, session, o.view, s, apply); err != nil {
			failed <- explain(session, err)
		}
	})
	defer func() {
		t.leave()
		if d := s.drill; d != nil && !d.Over && !d.Healed {
			fmt.Fprintf(run.Stderr, "The drill is still running. To follow or stop it: quorumctl top --drills --endpoints %s\n",
				shellword.Quote(s.member.endpoint))
		}
	}()

	sizes := time.NewTicker(sizeEvery)
	defer sizes.Stop()
	for width, height := t.size(); ; {
		select {
		case <-ctx.Done():
			return nil // a signal is how it ends without a keyboard
		case err := <-failed:
			return err
		case change := <-changes:
			change()
		case pressed := <-keys:
			if quit, err := pressAll(s, t, pressed); quit {
				return err
			}
		case <-sizes.C:
			w, h := t.size()
			if w == width && h == height {
				continue
			}
			width, height, t.drawn = w, h, nil
		}
		if s.member == nil {
			continue
		}
		if !t.entered {
			if err := t.enter(); err != nil {
				return err
			}
			if t.in != nil {
				running.Go(func() { readKeys(ctx, t.in, keys) })
			}
		}
		t.draw(s.draw(width, height), width)
	}
}

func pressAll(s *screen, t *terminal, keys []key) (quit bool, err error) {
	for _, k := range keys {
		switch k {
		case keyRedraw:
			t.drawn = nil
		case keySuspend:
			t.leave()
			suspend()
			if err := t.enter(); err != nil {
				return true, err
			}
		default:
			if s.press(k) {
				return true, nil
			}
		}
	}
	return false, nil
}

// followAny tells the screen what a member says. If that fails, the next one is asked. It is an error if none answers at first.
func followAny(ctx context.Context, session *connection.Session, view int, s *screen, apply func(func())) error {
	var members []*member
	for _, ep := range session.Endpoints() {
		members = append(members, newMember(session, ep, max(answerLimit, session.Settings.CommandTimeout)))
	}
	shown, verdicts := false, &surveyor{settings: session.Settings}
	for i := 0; ; {
		m, heard := members[i%len(members)], false
		err := m.follow(ctx, false, func(n news) error {
			if !shown && !n.can.Inside && view != ofOverview {
				return errOnlyOverview
			}
			if n.picture != nil {
				shown, heard = true, true
				apply(func() {
					verdicts.refresh(s, n)
					n.picture = verdicts.latest.applyTo(n.picture)
					s.hear(m, n)
				})
			}
			return nil
		})
		_, refused := errors.AsType[*refusedError](err)
		switch {
		case ctx.Err() != nil:
			return nil
		case refused && heard:
			continue // the token may have ended: stay with this member, which may run a drill
		case shown && errors.Is(err, rpctypes.ErrAuthFailed):
			return err // the user is gone or has another password, which no retry mends
		case !shown && i+1 == len(members):
			return err
		case shown:
			apply(func() { s.lose(m, err) })
			select {
			case <-time.After(retryAfter):
			case <-ctx.Done():
			}
		}
		i++
	}
}
