package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// lastingLag is how long a member has to lag before that is a finding. It leaves the failure tolerance at once.
	lastingLag = 10 * time.Second
	// Members ping each other every second. A link works if a ping returned within freshPing, and is broken if none did for brokenPing.
	freshPing  = 3 * time.Second
	brokenPing = 10 * time.Second

	checkLargePackets = "Heartbeats still arrive, so check the MTU and the bandwidth of "
)

// Describe says what an obstacle means, for a member that is stuck.
func Describe(o peerpb.Obstacle) string {
	switch o {
	case peerpb.Obstacle_DISK_STALLED:
		return "a WAL write does not finish, or the term cannot be saved in the data directory"
	case peerpb.Obstacle_NOT_COMMITTING:
		return "the leader cannot commit entries"
	case peerpb.Obstacle_NOT_REPLICATING:
		return "the member does not store the leader's entries"
	case peerpb.Obstacle_NOT_APPLYING:
		return "the member does not apply committed entries"
	case peerpb.Obstacle_NOT_FORWARDING:
		return "the leader does not receive the member's writes"
	}
	return "the member makes no progress"
}

// leader returns the zero value if there is no leader.
func (c *Cluster) leader() Member {
	if i := slices.IndexFunc(c.Members, func(m Member) bool { return m.Leads }); i >= 0 {
		return c.Members[i]
	}
	return Member{}
}

// KeepsUp reports whether a member responds, can complete writes, and has the leader's recent entries.
func (c *Cluster) KeepsUp(m Member) bool {
	_, lags := c.leader().Account.GetLagging()[m.RaftID]
	return m.Answers && !lags && m.Account.GetObstacle() == peerpb.Obstacle_NONE &&
		!m.reports(peerpb.Problem_DISK_STALL) && !m.reports(peerpb.Problem_LOW_SPACE)
}

// commits reports whether the leader says that a quorum keeps up with it.
func (c *Cluster) commits() bool {
	leader, current := c.leader(), 0
	for _, m := range c.Members {
		if _, lags := leader.Account.GetLagging()[m.RaftID]; m.Votes && !lags {
			current++
		}
	}
	return current > c.quorum().voters/2
}

// stuckMembers reports the members that respond, but complete no writes or lag behind.
func stuckMembers(c *Cluster) (found []finding) {
	leader, q := c.leader(), c.quorum()
	if leader.Account.GetObstacle() == peerpb.Obstacle_NOT_COMMITTING {
		return []finding{newFinding(true, "no-commits", leader.Name, "is the leader, but no quorum stores its entries.",
			checkLargePackets+"its links, and the followers' disks. If its own network is at fault, stop it so that another member leads.")}
	}
	for _, m := range c.Members {
		add := func(problem, next string) {
			found = append(found, newFinding(m.Votes && q.spare <= 0, "member-behind", m.Name, problem, next))
		}
		lag := time.Duration(leader.Account.GetLagging()[m.RaftID]) * time.Second
		switch o := m.Account.GetObstacle(); {
		case !m.Answers, m.reports(peerpb.Problem_DISK_STALL), m.reports(peerpb.Problem_CORRUPTION), c.cutFromLeader(m): // other rules name the cause
		case o == peerpb.Obstacle_NOT_APPLYING:
			add("does not apply committed entries.", "Check the disk of its data directory, and its server log.")
		case o == peerpb.Obstacle_NOT_REPLICATING:
			add("does not store the leader's entries.", checkLargePackets+"the link between "+leader.Name+" and "+m.Name+
				". If its server log shows a snapshot transfer, wait for it.")
		case o == peerpb.Obstacle_NOT_FORWARDING:
			add("cannot forward writes to the leader.", checkLargePackets+"the link from "+m.Name+" to "+leader.Name+".")
		case lag >= lastingLag:
			add(fmt.Sprintf("has been behind the leader for %v.", lag), "If it is catching up, wait. Otherwise check its disk, CPU and network.")
		}
	}
	return found
}

// cutFromLeader reports whether the leader has lost contact with a member that is known to run.
func (c *Cluster) cutFromLeader(m Member) bool {
	leader := c.leader()
	i := slices.IndexFunc(leader.Account.GetSilent(), func(s *peerpb.Silence) bool { return s.Member == m.RaftID })
	if i < 0 || leader.Account.GetTime()-leader.Account.Silent[i].Since < (2*freshPing).Milliseconds() {
		return false
	}
	if m.Answers {
		return m.uptime() > freshPing
	}
	return slices.ContainsFunc(c.Members, func(other Member) bool { return other.pinged(m, freshPing) })
}

// cutFromSelf reports whether the leader reaches a member that the reporting member has not reached for a while.
func (c *Cluster) cutFromSelf(m Member) bool {
	return !m.Answers && c.leader().pinged(m, freshPing) && slices.ContainsFunc(c.Members, func(self Member) bool {
		return self.Name == c.Self && self.uptime() > brokenPing && !self.pinged(m, brokenPing)
	})
}

func (m Member) pinged(peer Member, within time.Duration) bool {
	at, ok := m.vitals().GetLastPings()[peer.RaftID]
	return ok && m.Account.GetTime()-at < within.Milliseconds()
}

// uptime is not positive for a member that is unreachable or runs an older build.
func (m Member) uptime() time.Duration {
	return time.Duration(m.Account.GetTime()-m.Account.GetStarted()) * time.Millisecond
}

// brokenLinks names the pairs of running members that do not reach each other.
func brokenLinks(c *Cluster) (found []finding) {
	const next = "Both members are running. Check the network and the firewall between their peer ports."
	for i, m := range c.Members {
		if c.cutFromLeader(m) {
			found = append(found, newFinding(m.Votes && c.quorum().spare <= 0, "partition", m.Name,
				"has a broken link to the leader "+c.leader().Name+".", next))
		}
		for _, peer := range c.Members[:i] {
			if !m.Leads && !peer.Leads && min(m.uptime(), peer.uptime()) > brokenPing && !m.pinged(peer, brokenPing) && !peer.pinged(m, brokenPing) {
				found = append(found, newFinding(false, "partition", m.Name, "has a broken link to "+peer.Name+".", next))
			}
		}
	}
	return found
}
