package locks

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// acquirer blocks until a lease has the lock or the leadership.
type acquirer func(context.Context, *concurrency.Session) error

// queue waits for a lock or a leadership until ctx ends, and returns the claim that has it. A waiter holds nothing yet, so it
// queues again if it loses its lease, or if its watch cannot resume after a compaction.
//
// Each attempt has its own lease, and therefore its own key. A failed attempt to lock deletes its key unconditionally, and that
// request can take effect after a later attempt has succeeded.
func queue(ctx context.Context, run *program.Run, s *connection.Session, ttl int, acquire acquirer) (*claim, error) {
	c, err := newClaim(ctx, s, ttl)
	if err != nil {
		return nil, s.Explain(err)
	}
	defer s.WarnOfOutages(run, "the cluster")()
	used := false
	err = connection.Retry(ctx, run, "waiting in the queue", func() error {
		for {
			if used {
				next, err := replace(ctx, s, c, ttl)
				if err != nil {
					return err
				}
				c = next
			}
			used = true
			err := await(ctx, s, c, acquire)
			leaseIsLost := c.isLost() || errors.Is(err, concurrency.ErrSessionExpired) || errors.Is(err, rpctypes.ErrLeaseNotFound)
			if leaseIsLost {
				run.Warnf("the lease was lost during the wait; the command queues again with a new lease")
			} else if !errors.Is(err, rpctypes.ErrCompacted) {
				return err
			}
		}
	})
	if err != nil {
		c.release()
		return nil, s.Explain(err)
	}
	return c, nil
}

// replace revokes the lease of a claim, whose key could block the queue, and returns a new claim.
func replace(ctx context.Context, s *connection.Session, old *claim, ttl int) (*claim, error) {
	old.stop()
	request, cancel := context.WithTimeout(ctx, s.Settings.CommandTimeout)
	defer cancel()
	if _, err := s.Revoke(request, old.owner.Lease()); err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return nil, err
	}
	return newClaim(ctx, s, ttl)
}

// await runs acquire until ctx or the claim ends. etcd's package then gives up its place in the queue, and would wait forever for the
// response if no server is left.
func await(ctx context.Context, s *connection.Session, c *claim, acquire acquirer) error {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.lost, cancel)()
	acquired := make(chan error, 1)
	go func() { acquired <- acquire(waiting, c.owner) }()
	select {
	case err := <-acquired:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-acquired:
		return err
	case <-time.After(s.Settings.CommandTimeout):
		return ctx.Err()
	}
}
