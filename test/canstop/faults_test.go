package canstop

import (
	"time"

	"github.com/quorumkv/quorumkv/test/hosts"
)

// A faultKind lasts until the test ends. These are the faults of package conditions whose effect does not change over time.
type faultKind struct {
	name   string
	inject func(m, peer *member)
	disk   layout
}

// A layout says where the members' files are. A later one serves the faults of an earlier one too.
type layout int

const (
	inMemory layout = iota
	oneVolume
	separateWAL
)

var (
	cut       = hosts.Link{Loss: 1}
	noDials   = hosts.Link{Drop: hosts.ToPort(2380)}
	blackHole = hosts.Link{Drop: hosts.LargerThan(1400)}
	distant   = hosts.Link{Delay: 100 * time.Millisecond}
)

var linkFaults = []*faultKind{
	{name: "$member cannot dial $peer", inject: outbound(noDials)},
	{name: "cut from $member to $peer", inject: outbound(cut)},
	{name: "cut between $member and $peer", inject: bothWays(cut)},
	{name: "MTU black hole from $member to $peer", inject: outbound(blackHole)},
	{name: "MTU black hole between $member and $peer", inject: bothWays(blackHole)},
}

var hostFaults = []*faultKind{
	{name: "$member is partitioned", inject: allPeers(bothWays(cut))},
	{name: "$member cannot dial", inject: allPeers(outbound(noDials))},
	{name: "$member cannot be dialed", inject: allPeers(inbound(noDials))},
	{name: "outbound MTU black hole on $member", inject: allPeers(outbound(blackHole))},
	{name: "inbound MTU black hole on $member", inject: allPeers(inbound(blackHole))},
	{name: "round trips of 200 ms to $member", inject: allPeers(bothWays(distant))},
}

var diskFaults = []*faultKind{
	{name: "syncs of 300 ms on $member", inject: delaySyncs(300 * time.Millisecond)},
	{name: "syncs of 1.2 s on $member", inject: delaySyncs(1200 * time.Millisecond)},
	{name: "hung syncs on $member", inject: delaySyncs(time.Hour)},
	{name: "frozen volume on $member", inject: freeze, disk: oneVolume},
	{name: "frozen data volume on $member, WAL elsewhere", inject: freeze, disk: separateWAL},
	{name: "full volume on $member", inject: fill(0), disk: oneVolume},
	{name: "24 MiB free on $member", inject: fill(24 << 20), disk: oneVolume},
}

// outbound replaces an earlier fault of the same direction.
func outbound(l hosts.Link) func(m, peer *member) {
	return func(m, peer *member) { m.bed.network.Set(m.host, peer.host, l) }
}

func inbound(l hosts.Link) func(m, peer *member) {
	return func(m, peer *member) { outbound(l)(peer, m) }
}

func bothWays(l hosts.Link) func(m, peer *member) {
	return func(m, peer *member) {
		outbound(l)(m, peer)
		outbound(l)(peer, m)
	}
}

func allPeers(inject func(m, peer *member)) func(m, _ *member) {
	return func(m, _ *member) {
		for _, peer := range m.bed.members {
			if peer != m {
				inject(m, peer)
			}
		}
	}
}

func delaySyncs(delay time.Duration) func(m, _ *member) {
	return func(m, _ *member) { m.syncs.Set(delay) }
}

func freeze(m, _ *member) {
	m.volume.Freeze()
	m.frozen = true
}

func fill(free int64) func(m, _ *member) {
	return func(m, _ *member) {
		if !m.frozen { // filling would block
			m.volume.Fill(free)
		}
	}
}
