package availability

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/quorumkv/quorumkv/test/hosts"
)

// A fault lasts until system.end, or until the function returns if that is later. Then system.heal removes it.
type fault func(*system)

const forever time.Duration = math.MaxInt64

var cut = hosts.Link{Loss: 1}

func noFault(*system) {}

// killContainer kills the leader, whose address then does not refuse its peers' connections but ignores them.
func killContainer(s *system) {
	inboundLinks(leader, hosts.Link{Drop: hosts.IsSYN})(s)
	s.members[leader].Kill()
}

func rollingRestart(s *system) {
	for _, m := range s.members {
		m.Stop()
		s.start(m)
		s.awaitServing()
		time.Sleep(time.Second)
	}
}

func restartAll(s *system) {
	s.cluster.KillAll()
	s.heal()
}

// newAddress kills the leader and starts it at another address. Its DNS name follows after a third of the fault.
func newAddress(s *system) {
	m := s.members[leader]
	m.Kill()
	s.network.Renumber(m.host)
	s.start(m)
	time.Sleep(time.Until(s.end) / 3)
	s.network.Publish(m.host)
}

// vanish silently disconnects a member from peers and clients.
func vanish(role int) fault {
	return func(s *system) {
		uplink(role, cut)(s)
		inboundLinks(role, cut)(s)
		s.network.Set(s.network.Local, s.members[role].host, cut)
	}
}

func freeze(roles ...int) fault {
	return func(s *system) {
		for _, role := range roles {
			s.members[role].Pause()
		}
	}
}

// killQuorum leaves the largest minority running, without the leader.
func killQuorum(s *system) {
	for _, m := range s.members[:len(s.members)/2+1] {
		m.Kill()
	}
}

func cutObserverLink(s *system) {
	if len(s.members) > observer {
		s.connect(leader, observer, cut)
	}
}

// connect sets both directions of the link between two members.
func (s *system) connect(a, b int, link hosts.Link) {
	s.network.Set(s.members[a].host, s.members[b].host, link)
	s.network.Set(s.members[b].host, s.members[a].host, link)
}

// peerLinks affects the packets between a member and its peers, in both directions.
func peerLinks(role int, link hosts.Link) fault {
	return func(s *system) {
		for peer := range s.members {
			s.connect(role, peer, link)
		}
	}
}

// inboundLinks affects the packets that a member receives from its peers.
func inboundLinks(role int, link hosts.Link) fault {
	return func(s *system) {
		for _, peer := range s.members {
			s.network.Set(peer.host, s.members[role].host, link)
		}
	}
}

// outboundLinks affects the packets that a member sends to its peers.
func outboundLinks(role int, link hosts.Link) fault {
	return func(s *system) {
		for _, peer := range s.members {
			s.network.Set(s.members[role].host, peer.host, link)
		}
	}
}

// uplink affects the packets that a member sends to peers and clients together.
func uplink(role int, link hosts.Link) fault {
	return func(s *system) { s.network.SetUplink(s.members[role].host, link) }
}

// star leaves only the links of one follower, the hub.
func star(s *system) {
	s.network.SetAll(cut)
	peerLinks(follower, hosts.Link{})(s)
}

// starWithStaleHub lets the hub's Raft log fall behind for a quarter of the fault, and then forms a star without the leader.
func starWithStaleHub(s *system) {
	peerLinks(follower, cut)(s)
	time.Sleep(time.Until(s.end) / 4)
	s.network.SetAll(cut)
	for peer := follower + 1; peer < len(s.members); peer++ {
		s.connect(follower, peer, hosts.Link{})
	}
}

func flap(s *system) {
	s.alternate(func() { peerLinks(leader, cut)(s) }, 3*time.Second, s.network.Reset, 3*time.Second)
}

func starveCPU(s *system) {
	s.alternate(s.members[leader].Pause, 380*time.Millisecond, s.members[leader].Continue, 20*time.Millisecond)
}

// freezeBriefly freezes the leader for 0.8 election timeouts at a time. It logs the actual lengths, which a busy machine extends.
func freezeBriefly(s *system) {
	for m := s.members[leader]; time.Now().Before(s.end); {
		frozen := time.Now()
		m.Pause()
		time.Sleep(800*time.Millisecond - time.Since(frozen))
		m.Continue()
		s.appendLog("freezes.txt", "%s froze %s for %v\n", clock(frozen), m.Name, time.Since(frozen))
		time.Sleep(2*time.Second + rand.N(100*time.Millisecond)) // any phase of the heartbeat
	}
}

func (s *system) alternate(fail func(), down time.Duration, repair func(), up time.Duration) {
	for time.Now().Before(s.end) {
		fail()
		time.Sleep(down)
		repair()
		time.Sleep(up)
	}
}

func slowDisk(role int, sync time.Duration) fault {
	return func(s *system) { s.members[role].syncDelay.Set(sync) }
}

func slowDisks(sync time.Duration) fault {
	return func(s *system) {
		for _, m := range s.members {
			m.syncDelay.Set(sync)
		}
	}
}
