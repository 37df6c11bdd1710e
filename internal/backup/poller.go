package backup

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	// pollInterval is the time between two checks of an idle source. While keys are written it is busyPollInterval, so that changes of
	// users can be ordered against the writes.
	pollInterval     = time.Second
	busyPollInterval = 200 * time.Millisecond
	// markInterval is the time between two updates of the file complete.
	markInterval = 10 * time.Second
)

// errSourceChanged ends a keeper whose connection has come to lead to another cluster, or to an older state.
var errSourceChanged = errors.New("the member now serves another cluster or an older state")

// signal wakes a goroutine. Wakeups that come while the goroutine is busy are merged.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) wake() {
	select {
	case s <- struct{}{}:
	default:
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// poller reads the source's revision and auth version, and records them in the journal. A watch reports neither changes of users nor
// the time of a write.
type poller struct {
	signal      // a revision has arrived
	k           *keeper
	authChanged func()

	resumed        bool        // the next check is the first after an interruption
	last, recorded chain.Check // the newest check, and the newest in the journal
}

func newPoller(k *keeper, resumed bool, authChanged func()) *poller {
	_, last := k.out.End()
	return &poller{signal: newSignal(), k: k, authChanged: authChanged, resumed: resumed, last: last, recorded: last}
}

// run polls until ctx ends or a check fails. It offers a check for a mark every markInterval, and after each change of users.
func (p *poller) run(ctx context.Context, marks chan<- chain.Check) error {
	var offered chain.Check
	var offeredAt time.Time
	for {
		due := offeredAt.IsZero() || time.Since(offeredAt) >= markInterval
		c, err := p.check(ctx, due)
		if err != nil {
			return err
		}
		if c == p.recorded && (due || c.Auth != offered.Auth) {
			select {
			case marks <- c:
				offered, offeredAt = c, time.Now()
			default: // earlier marks still wait for their data
			}
		}
		if err := sleep(ctx, busyPollInterval); err != nil {
			return err
		}
		select {
		case <-p.signal:
		case <-time.After(pollInterval - busyPollInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// check reads the source once. It records the result if force is set or the result tells something new.
func (p *poller) check(ctx context.Context, force bool) (chain.Check, error) {
	c, denied, err := p.read(ctx)
	if err != nil {
		return c, err
	}
	authChanged := c.Auth != p.last.Auth
	// Round drops the monotonic reading, which would hide a step of the wall clock.
	paused := c.Answered.Round(0).Sub(p.last.Asked) > chain.MaxPause
	discontinuous := c.Resumed || paused || c.IsDatedBefore(p.last)
	advanced := c.Revision != p.recorded.Revision && c.Asked.Sub(p.recorded.Asked).Abs() >= pollInterval
	hasNews := authChanged || discontinuous || advanced
	if force || hasNews {
		if p.last != p.recorded { // the lower bound for the time of what has changed
			err = p.k.out.AddCheck(p.last)
		}
		if err := errors.Join(err, p.k.out.AddCheck(c)); err != nil {
			return c, err
		}
		p.recorded = c
		p.authChanged()
	}
	p.resumed = false
	if !c.Denied {
		p.last = c
	} else {
		p.recorded = p.last
	}
	return c, denied
}

// read asks the source. If the source rejects the backup's user, the check has what can still be learned, and denied is set.
func (p *poller) read(ctx context.Context) (c chain.Check, denied, err error) {
	c = chain.Check{Asked: p.k.now(), Resumed: p.resumed}
	at, err := p.k.src.Newest(ctx)
	switch {
	case source.IsDenied(err):
		denied, at.Revision = err, p.last.Revision
		c.Asked = p.last.Asked // the last time at which that revision was the newest
	case err != nil:
		return c, nil, err
	case at.ClusterID != p.k.out.ClusterID || at.Revision < p.last.Revision:
		return c, nil, errSourceChanged
	}
	c.Revision = at.Revision
	p.k.newest.Store(at.Revision)
	c.Auth, err = p.k.src.AuthVersion(ctx)
	c.Answered = p.k.now()
	switch last := p.last.Auth; {
	case source.IsDenied(err) && last.Revision != 0:
		denied, c.Denied, c.Auth = err, true, chain.AuthVersion{Revision: last.Revision, Enabled: true}
		if last.Enabled {
			c.Auth.Revision++
		}
	case err != nil:
		return c, nil, cmp.Or(denied, err)
	case c.Auth.Revision == 0:
		p.k.noAuthStatus.Do(func() {
			p.k.Warn("the server does not report changes of users and roles (etcd 3.4): they are only saved with the daily snapshot")
		})
	case c.Auth.Compare(last) < 0:
		return c, nil, errSourceChanged
	}
	if denied != nil && c.Auth.Revision == 0 {
		return c, nil, denied
	}
	return c, denied, nil
}
