package locks

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// defaultTTL is the time to live of a claim, in seconds, unless the user chooses one.
const defaultTTL = 60

// claim grants a lease and keeps renewing it: a lock or a candidacy lasts as long as the lease. Only the grant is bounded by
// --command-timeout.
func claim(ctx context.Context, s *connection.Session, ttl int) (*concurrency.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Settings.CommandTimeout)
	defer cancel()
	lease, err := s.Grant(ctx, int64(ttl))
	if err != nil {
		return nil, s.Explain(err)
	}
	claim, err := concurrency.NewSession(s.Client, concurrency.WithLease(lease.ID))
	if err != nil {
		return nil, s.Explain(err)
	}
	return claim, nil
}

// await waits for a lock or a leadership until the first signal. Then etcd's package gives up its place in the queue, and would wait for the
// answer for ever where no server is left.
func await(s *connection.Session, stop *program.StopSignal, acquire func(context.Context) error) error {
	acquired := make(chan error, 1)
	go func() { acquired <- outlastCompactions(stop.Ctx, acquire) }()
	select {
	case err := <-acquired:
		return err
	case <-stop.Ctx.Done():
	}
	select {
	case err := <-acquired:
		return err
	case <-time.After(s.Settings.CommandTimeout):
		return stop.Ctx.Err()
	}
}

// outlastCompactions repeats a wait whose watch could not resume after a reconnection, because its start revision had been compacted.
func outlastCompactions(ctx context.Context, acquire func(context.Context) error) error {
	for {
		if err := acquire(ctx); !errors.Is(err, rpctypes.ErrCompacted) {
			return err
		}
	}
}

// release revokes the lease of a claim, which deletes its key. If no server can be reached, the lease expires.
func release(s *connection.Session, claim *concurrency.Session) {
	select {
	case <-claim.Done():
		return
	default:
	}
	claim.Orphan()
	ctx, cancel := s.Context()
	defer cancel()
	s.Revoke(ctx, claim.Lease())
}

// printKey prints a key that was just put. If the key is gone, missing is the error.
func printKey(ctx context.Context, run *program.Run, s *connection.Session, key string, printer output.KV, missing string) error {
	r, err := s.Get(ctx, key)
	if err != nil {
		return s.Explain(err)
	}
	if len(r.Kvs) == 0 {
		return exit.Errorf(exit.Failure, "%s", missing)
	}
	if err := printer.Get(r); err != nil {
		return err
	}
	return run.Stdout.Flush()
}
