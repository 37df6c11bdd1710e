package locks

import (
	"context"
	"time"

	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// defaultTTL is the time to live of a claim, in seconds, unless the user chooses one.
const defaultTTL = 60

// A claim is the lease of a lock or a candidacy, which lasts as long as the lease.
type claim struct {
	*renewer
	// owner names the lease for etcd's Mutex and Election. It does not renew the lease.
	owner *concurrency.Session
}

// newClaim grants a lease and keeps renewing it.
func newClaim(ctx context.Context, s *connection.Session, ttl int) (*claim, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Settings.CommandTimeout)
	defer cancel()
	sent := time.Now()
	lease, err := s.Grant(ctx, int64(ttl))
	if err != nil {
		return nil, err
	}
	owner, err := concurrency.NewSession(s.Client, concurrency.WithLease(lease.ID))
	if err != nil {
		return nil, err
	}
	owner.Orphan()
	return &claim{startRenewer(s, int64(lease.ID), time.Duration(lease.TTL)*time.Second, sent), owner}, nil
}

// release revokes the lease, which deletes its key. A lost lease is left to expire, because a request would only delay the exit.
func (c *claim) release() {
	lost := c.isLost()
	c.stop()
	if lost {
		return
	}
	ctx, cancel := c.session.Context()
	defer cancel()
	c.session.Revoke(ctx, c.owner.Lease())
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
