package testbed

import (
	"time"

	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

const (
	peerPort = 2380
	// holeMTU is the largest packet that passes an MTU black hole. It is below the size to which members limit their segments.
	holeMTU = 1200

	shortQueue, longQueue = 100 * time.Millisecond, 300 * time.Millisecond
)

// An impairment says what happens to the packets on a path, and a selector says on which paths.
type (
	impairment func(strength int) hosts.Link
	selector   func(m *Member, step Step) []path
)

func onLinks(impair impairment, selectors ...selector) injector {
	return func(m *Member, step Step) func() {
		var paths []path
		for _, selected := range selectors {
			paths = append(paths, selected(m, step)...)
		}
		return m.bed.links.impair(paths, impair(step.Strength))
	}
}

func cut(int) hosts.Link            { return hosts.Link{Loss: 1} }
func lose(percent int) hosts.Link   { return hosts.Link{Loss: float64(percent) / 100} }
func delay(ms int) hosts.Link       { return hosts.Link{Delay: milliseconds(ms)} }
func dropAbove(mtu int) hosts.Link  { return hosts.Link{Drop: hosts.LargerThan(mtu)} }
func dropLarge(int) hosts.Link      { return dropAbove(holeMTU) }
func dropPeerPort(int) hosts.Link   { return hosts.Link{Drop: hosts.ToPort(peerPort)} }
func dropHandshakes(int) hosts.Link { return hosts.Link{Drop: hosts.IsSYN} }
func dropNewPeerConnections(int) hosts.Link {
	return hosts.Link{Drop: hosts.NewConnectionsTo(peerPort)}
}

func narrow(queue time.Duration) impairment {
	return func(kilobits int) hosts.Link { return hosts.Link{BitsPerSecond: int64(kilobits) * 1000, Queue: queue} }
}

func flap(ms int) hosts.Link {
	begin := time.Now()
	return hosts.Link{Drop: func([]byte) bool { return time.Since(begin)/milliseconds(ms)%2 == 0 }}
}

func toPeers(m *Member, _ Step) []path {
	return m.bed.paths(func(from, _ int) bool { return from == m.number() })
}

func fromPeers(m *Member, _ Step) []path {
	return m.bed.paths(func(_, to int) bool { return to == m.number() })
}

func betweenPeers(m *Member, _ Step) []path {
	return m.bed.paths(func(from, to int) bool { return from != m.number() && to != m.number() })
}

func toNamed(m *Member, step Step) []path {
	named := step.Peers(m.number(), len(m.bed.Members))
	return m.bed.paths(func(from, to int) bool { return from == m.number() && named.Has(to) })
}

func fromNamed(m *Member, step Step) []path {
	named := step.Peers(m.number(), len(m.bed.Members))
	return m.bed.paths(func(from, to int) bool { return named.Has(from) && to == m.number() })
}

func uplink(m *Member, _ Step) []path { return []path{{from: m.Host}} }

func withClients(m *Member, _ Step) []path {
	clients := m.bed.Network.Local
	return []path{{m.Host, clients}, {clients, m.Host}}
}
