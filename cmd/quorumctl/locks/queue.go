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

// acquirer blocks until a claim has the lock or the leadership.
type acquirer func(context.Context, *concurrency.Session) error

// queue waits for a lock or a leadership until ctx ends, and returns the claim that has it. A waiter holds nothing yet, so it
// queues again if it loses its lease.
func queue(ctx context.Context, run *program.Run, s *connection.Session, ttl int, acquire acquirer) (*concurrency.Session, error) {
	c, err := claim(ctx, s, ttl)
	if err != nil {
		return nil, s.Explain(err)
	}
	defer s.WarnOfOutages(run, "the cluster")()
	for err == nil {
		err = connection.Retry(ctx, run, "waiting in the queue", func() error { return await(ctx, s, c, acquire) })
		leaseIsLost := c.Ctx().Err() != nil || errors.Is(err, concurrency.ErrSessionExpired) || errors.Is(err, rpctypes.ErrLeaseNotFound)
		if err == nil && !leaseIsLost {
			return c, nil
		}
		release(s, c)
		if leaseIsLost {
			run.Warnf("the lease was lost during the wait; the command queues again with a new lease")
			err = connection.Retry(ctx, run, "granting a lease", func() (err error) {
				c, err = claim(ctx, s, ttl)
				return err
			})
		}
	}
	return nil, s.Explain(err)
}

// await runs acquire until ctx or the claim ends. etcd's package then gives up its place in the queue, and would wait forever for the
// response if no server is left.
func await(ctx context.Context, s *connection.Session, c *concurrency.Session, acquire acquirer) error {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.Ctx(), cancel)()
	acquired := make(chan error, 1)
	go func() { acquired <- outlastCompactions(waiting, c, acquire) }()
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

// outlastCompactions repeats a wait whose watch could not resume after a reconnection, because its start revision had been compacted.
func outlastCompactions(ctx context.Context, c *concurrency.Session, acquire acquirer) error {
	for {
		if err := acquire(ctx, c); !errors.Is(err, rpctypes.ErrCompacted) {
			return err
		}
	}
}
