package locks

import (
	"context"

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
		return nil, err
	}
	return concurrency.NewSession(s.Client, concurrency.WithLease(lease.ID))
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
