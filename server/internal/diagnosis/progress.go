package diagnosis

import (
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/server/internal/vitals"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// lastingLag is how long a member has to lag before that is a finding. It leaves the failure tolerance at once.
	lastingLag = 10 * time.Second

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

// unfit returns why a member does not count towards the failure tolerance, or "". failed distinguishes a fault from missing evidence.
func (c *Cluster) unfit(m Member) (why string, failed bool) {
	leader := c.leader()
	_, lags := leader.Account.GetLagging()[m.RaftID]
	silent := slices.ContainsFunc(leader.Account.GetSilent(), func(s *peerpb.Silence) bool { return s.Member == m.RaftID })
	switch o := m.Account.GetObstacle(); {
	case !m.Answers:
		return "is unreachable", !c.running(m)
	case m.directoryProblem() != "":
		return m.directoryProblem(), true
	case m.reports(peerpb.Problem_LOW_SPACE), slices.Contains(c.Alarms, apply.Alarm{Member: m.RaftID, Type: pb.AlarmType_NOSPACE}):
		return "is low on disk space", true
	case m.pendingVolumes(0) != "":
		return noTestWrite + m.pendingVolumes(0), m.pendingVolumes(vitals.ProbeTimeout) != ""
	case m.reports(peerpb.Problem_DISK_STALL):
		return "has a stalled disk", true
	case o.Stuck():
		return "is stuck (" + Describe(o) + ")", true
	case lags, silent, o != peerpb.Obstacle_NONE:
		return "is not known to keep up", false
	}
	return "", false
}

func (c *Cluster) keepsUp(m Member) bool {
	why, _ := c.unfit(m)
	return why == ""
}

// commits reports whether the leader says that a quorum keeps up with it. Without writes, a voter with a hung disk would seem to.
func (c *Cluster) commits() bool {
	leader, current := c.leader(), 0
	for _, m := range c.Members {
		_, lags := leader.Account.GetLagging()[m.RaftID]
		if m.Votes && !lags && !m.cannotWrite() {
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
