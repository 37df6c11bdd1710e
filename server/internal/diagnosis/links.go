package diagnosis

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/server/internal/vitals"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Members ping each other every second. A link works if a ping returned within freshPing, and is broken if none did for brokenPing.
const (
	freshPing  = 3 * time.Second
	brokenPing = 10 * time.Second
)

// link returns one direction of a link, judged by the regular pings. It has no state if the dialing member has not responded yet.
func (c *Cluster) link(from, to Member) uiapi.Link {
	l := uiapi.Link{From: from.ID, To: to.ID, State: uiapi.LinkUnknown}
	v := from.vitals()
	pings := v.GetRoundTrips()[to.RaftID]
	roundTrip := time.Duration(pings.GetMedianNs())
	age := time.Duration(from.Account.GetTime()-v.GetLastPings()[to.RaftID]) * time.Millisecond
	switch {
	case !from.Answers:
	case v == nil:
		l.State = ""
	case pings != nil && age < freshPing+roundTrip:
		l.State, l.RoundTrip = uiapi.LinkUp, float64(roundTrip.Microseconds())/1000
	case (pings == nil || age >= brokenPing) && from.uptime() > brokenPing && (to.Account == nil || to.uptime() > brokenPing):
		l.State = uiapi.LinkDown
	}
	return l
}

// uptime requires a member that has reported.
func (m Member) uptime() time.Duration {
	return time.Duration(m.Account.GetTime()-m.Account.GetStarted()) * time.Millisecond
}

// running reports whether any member has just had a response from m.
func (c *Cluster) running(m Member) bool {
	return m.Answers || slices.ContainsFunc(c.Members, func(peer Member) bool { return c.link(peer, m).State == uiapi.LinkUp })
}

// blocked reports whether a member cannot dial another that is running.
func (c *Cluster) blocked(from, to Member) bool {
	down := from.ID != to.ID && c.link(from, to).State == uiapi.LinkDown
	return down && c.running(to) || c.cannotRedial(from, to)
}

// cannotRedial reports whether a link works only for as long as its connections stay open.
func (c *Cluster) cannotRedial(from, to Member) bool {
	overdue := from.vitals().GetPendingDials()[to.RaftID] >= vitals.ProbeTimeout.Milliseconds()
	return overdue && to.Answers && c.link(from, to).State == uiapi.LinkUp
}

// cutFromLeader reports whether the leader has lost contact with a running member. The pings show that only later.
func (c *Cluster) cutFromLeader(m Member) bool {
	leader := c.leader().Account
	silent := slices.ContainsFunc(leader.GetSilent(), func(s *peerpb.Silence) bool {
		return s.Member == m.RaftID && leader.GetTime()-s.Since >= (2*freshPing).Milliseconds()
	})
	return silent && c.running(m) && (m.Account == nil || m.uptime() > freshPing)
}

// brokenLinks names the pairs of running members whose link does not work in both directions.
func brokenLinks(c *Cluster) (found []finding) {
	for i := range c.Members {
		for _, peer := range c.Members[:i] {
			m := c.Members[i]
			if m.Leads {
				m, peer = peer, m
			}
			var directions []string
			for _, pair := range [][2]Member{{m, peer}, {peer, m}} {
				if c.cannotRedial(pair[0], pair[1]) {
					directions = append(directions, " "+pair[0].Name+" cannot open a new connection to "+pair[1].Name+".")
				} else if c.blocked(pair[0], pair[1]) {
					directions = append(directions, " "+pair[0].Name+" cannot connect to "+pair[1].Name+".")
				}
			}
			if len(directions) == 0 && !(peer.Leads && c.cutFromLeader(m)) {
				continue
			}
			name, next := peer.Name, "Both members are running, and each must be able to dial the other. Check the network and the firewall "+
				"between their peer ports, and look for TLS errors in their server logs."
			if c.cannotRedial(m, peer) || c.cannotRedial(peer, m) {
				next += " Also check DNS and the MTU. The open connections still work, so restart neither member before the link is repaired."
			}
			if m.diskHangs() || peer.diskHangs() {
				next = "A member cannot accept a restarted peer while its disk hangs, so check that disk first. " + next
			}
			if peer.Leads {
				name, next = "the leader "+name, next+c.suggestLeader()
			}
			found = append(found, newFinding(m.Votes && peer.Votes && c.quorum().spare <= 0, "partition", m.Name,
				"has a broken link to "+name+"."+strings.Join(directions, ""), next))
		}
	}
	return found
}

// pendingPing reports whether a padded ping or a dial to a peer has been pending for at least a given time.
func (m Member) pendingPing(peer Member, age time.Duration) bool {
	ms, pending := m.vitals().GetPendingPings()[peer.RaftID]
	return pending && ms >= age.Milliseconds()
}

// blackHoles finds the links that carry only small packets. The ping to a member that is catching up may just wait behind a snapshot.
func blackHoles(c *Cluster) (found []finding) {
	for _, from := range c.Members {
		for _, to := range c.Members {
			smallPacketsArrive := c.link(from, to).State == uiapi.LinkUp && !c.cannotRedial(from, to)
			if from.pendingPing(to, vitals.ProbeTimeout) && smallPacketsArrive && c.keepsUp(to) {
				found = append(found, newFinding(false, "slow-link", from.Name, "sends large packets to "+to.Name+" that arrive late or never.",
					checkLargePackets+"the link from "+from.Name+" to "+to.Name+"."))
			}
		}
	}
	return found
}

// suggestLeader returns the advice to transfer leadership, with a leading space, if a follower can take over.
func (c *Cluster) suggestLeader() string {
	if i := slices.IndexFunc(c.Members, c.canTakeOver); i >= 0 {
		return moveLeader(c.Members[i])
	}
	return ""
}

// canTakeOver reports whether a follower keeps up, reaches all running members, and would have a quorum that can write.
func (c *Cluster) canTakeOver(m Member) bool {
	fitFollower := m.Votes && !m.Leads && c.keepsUp(m)
	cut := slices.ContainsFunc(c.Members, func(peer Member) bool { return c.blocked(m, peer) || c.blocked(peer, m) })
	return fitFollower && !cut && c.quorum().surplus >= 0
}

func moveLeader(to Member) string {
	return " Meanwhile, transfer leadership to " + to.Name + " with `quorumctl move-leader " + to.ID + "`."
}
