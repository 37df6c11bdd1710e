package server

import (
	"context"
	"time"
)

// promotionLimit bounds the wait for promoteNewVoters. It can make a stop take longer than usual, which is better than a lost quorum.
const promotionLimit = 2 * time.Second

// promoteNewVoters runs before a stop. It returns at once unless the cluster needs the vote of a member that was just added as a voter.
func (s *Server) promoteNewVoters() {
	ctx, cancel := context.WithTimeout(context.Background(), promotionLimit)
	defer cancel()
	outcome := make(chan result[struct{}], 1)
	s.post(func() { s.raft.PrepareStop(func(err error) { outcome <- result[struct{}]{err: err} }) })
	if _, err := await(ctx, s.member, outcome, func() {}); err != nil {
		s.logger.Warn("stopping although a member that was added as a voter is still a learner: the cluster may have no quorum until this "+
			"member is started again", "reason", err)
	}
}
