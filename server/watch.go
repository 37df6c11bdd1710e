package server

import (
	"context"
	"errors"
	"time"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/server/internal/admission"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/watchstream"
)

const (
	// watcherShare is the divisor of the process's memory limit that all watchers together may take. GOMEMLIMIT does not count, because
	// further watches are rejected.
	watcherShare = 4
	// batchShare is the divisor for the small batches of events that clients have not read. GOMEMLIMIT counts, because further batches wait.
	batchShare = 8
	// catchUpRetryDelay is how long a watch waits after it has found the queue of readers full.
	catchUpRetryDelay = 100 * time.Millisecond
)

func newWatchServer(a *api) *watchstream.Server {
	return &watchstream.Server{
		Node: a.node, Header: &a.header, Authorizer: a.authz, Callers: a.callers, Responses: a.responses, Redirector: a.redirector,
		AwaitTurn: a.awaitCatchUp, WatcherMemory: resources.Limit() / watcherShare, BatchMemory: resources.Memory() / batchShare,
		FragmentBytes: a.cfg.maxMessageBytes(),
		Condition:     a.gate.Condition, HasOtherEndpoint: a.redirector.HasOtherEndpoint, Metrics: a.metrics, Logger: a.logger,
		Rejected: a.reportRejection,
	}
}

// awaitCatchUp waits for a watch's turn to read history. A full queue delays a watch and never ends it.
func (a *api) awaitCatchUp(ctx context.Context, bytes int64) (*admission.Read, error) {
	for {
		if turn, err := a.heavyReads.start(ctx, a.heavyReads.catchUp, a.callers.Connection(ctx), bytes); !errors.Is(err, errOverloaded) {
			return turn, err
		}
		select {
		case <-time.After(catchUpRetryDelay):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// announceCompaction keeps all members from moving watches that a compaction would end at their destination. It leaves a quarter of the
// caller's time for the compaction itself.
func (s *Server) announceCompaction(ctx context.Context, revision int64) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/4*3)
		defer cancel()
	}
	s.api.redirector.Compacting(ctx, revision)
	s.transport.AnnounceCompaction(ctx, revision, failover.MoveElections*s.cfg.ElectionTimeout)
}
