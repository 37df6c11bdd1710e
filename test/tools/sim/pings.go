package sim

import (
	"cmp"

	"github.com/quorumkv/quorumkv/internal/timeouts"
)

// ping does what the transport does once a second: it fetches the report of each peer that the node can reach.
func (n *node) ping(life int) {
	w := n.w
	roundTrip := 2 * cmp.Or(w.net.constant, w.opt.DelayMean)
	stuck := w.net.pingsStuck && n.id == w.net.congested
	for _, peer := range w.nodes {
		if !stuck && peer.id != n.id && peer.raft != nil && !peer.paused && !w.net.cut[link{n.id, peer.id}] {
			n.raft.PeerPinged(peer.id, roundTrip+w.net.congestion(link{n.id, peer.id})+w.net.congestion(link{peer.id, n.id}), peer.report)
		}
	}
	w.queue.after(timeouts.PingInterval+roundTrip, n.living(life, func() { n.ping(life) }))
}
