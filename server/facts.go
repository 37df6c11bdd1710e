package server

import (
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/health"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// memberFacts supplies the input of the state machine in package failover.
type memberFacts struct{ *api }

func (m memberFacts) Milestones() (replayed, caughtUp <-chan struct{}) {
	return m.node.Replayed(), m.node.CaughtUp()
}

func (m memberFacts) Facts(stopping bool) failover.Facts {
	// The milestones come first, so that the status is no older than they are.
	f := failover.Facts{Replayed: isClosed(m.node.Replayed()), CaughtUp: m.cfg.ServeBeforeCatchUp || isClosed(m.node.CaughtUp())}
	f.Stopping = stopping
	s := m.node.Status()
	f.HasData, f.HasLeader, f.Impaired, f.Redirects = s.Ready, s.Leader != 0, s.Impaired, s.Redirects
	if s.Obstacle.Stuck() {
		f.Stuck = health.Stuck(m.node)
		deliversEvents := s.Obstacle == peerpb.Obstacle_NOT_FORWARDING || s.Obstacle == peerpb.Obstacle_NOT_COMMITTING
		f.MissesEvents = f.Stuck != nil && !deliversEvents
	}
	f.Follows = f.HasLeader && s.Leader != m.memberID
	// This fact costs more, and a member that serves does not need it.
	if !f.Follows && (f.Redirects || stopping) {
		f.Isolated = !m.surroundings.reachesQuorum()
	}
	return f
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// reachesQuorum reports whether this member and the voters that respond to its pings form a quorum.
func (s *Server) reachesQuorum() bool {
	voters, reached := 0, 0
	for _, m := range s.members() {
		if m.Learner {
			continue
		}
		if voters++; m.ID == s.memberID || s.transport.Responds(m.ID) {
			reached++
		}
	}
	return reached > voters/2
}
