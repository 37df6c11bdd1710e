package server

import (
	"context"
	"errors"
	"time"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/server/internal/admission"
	"github.com/quorumkv/quorumkv/server/internal/watchstream"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// watcherShare is the divisor of the process's memory that all watchers together may take.
	watcherShare = 4
	// catchUpRetryDelay is how long a watch waits after it has found the queue of readers full.
	catchUpRetryDelay = 100 * time.Millisecond
)

func newWatchServer(a *api) *watchstream.Server {
	return &watchstream.Server{
		Node: a.node, Header: &a.header, Authorizer: a.authz, Callers: a.callers, Responses: a.responses, Redirector: a.redirector,
		AwaitTurn: a.awaitCatchUp, WatcherMemory: resources.Limit() / watcherShare, FragmentBytes: a.cfg.maxMessageBytes(),
		Moves: a.moves, Metrics: a.metrics, Logger: a.logger,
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

func (s *Server) askMajority(ctx context.Context, r *peerpb.PingRequest) []*peerpb.PingResponse {
	var voters []uint64
	for _, m := range s.members() {
		if !m.Learner {
			voters = append(voters, m.ID)
		}
	}
	return s.transport.AskMajority(ctx, voters, r)
}
