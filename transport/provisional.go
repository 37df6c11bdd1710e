package transport

import (
	"maps"
	"time"
)

// A caller that SetPeers does not list becomes a provisional peer. This member may lag, and not know yet whose votes it answers
// and whose entries it acknowledges. A provisional peer is reached where it says that it is, as long as it calls. SetPeers ends
// those that it does not list: whether they may stay shows when they call again.

// maxProvisional is as many members as a cluster has at most.
const maxProvisional = 64

// called takes note of a stream from somebody who was admitted. The caller holds t.mu.
func (t *Transport) called(h hello) {
	p, ok := (*t.peers.Load())[h.from]
	if !ok {
		if p = t.startProvisional(h); p == nil {
			return
		}
	}
	p.caller.Store(h.caller)
	p.hear(h.urls)
	p.wake(h.class)
}

// startProvisional makes a caller a peer, or returns nil if it cannot be one. The caller holds t.mu.
func (t *Transport) startProvisional(h hello) *peer {
	peers, others := maps.Clone(*t.peers.Load()), 0
	for _, p := range peers {
		if p.stay != nil {
			others++
		}
	}
	if len(h.urls) == 0 || others == maxProvisional {
		return nil
	}
	p := t.startPeer(Peer{ID: h.from}, h.urls)
	p.stay = time.AfterFunc(t.timing.provisional, func() { t.expire(p) })
	peers[h.from] = p
	t.peers.Store(&peers)
	p.log.Info("accepted a provisional connection from a member that is not in the local membership yet", "urls", joinURLs(h.urls))
	return p
}

// silent starts the time of a provisional peer when its last stream has ended. The caller holds t.mu.
func (t *Transport) silent(member uint64) {
	if p, ok := (*t.peers.Load())[member]; ok && p.stay != nil && len(t.receiversOf(member)) == 0 {
		p.stay.Reset(t.timing.provisional)
	}
}

// expire ends a provisional peer, unless it has called again or is listed now.
func (t *Transport) expire(p *peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := *t.peers.Load()
	if t.closed || old[p.id] != p || p.stay == nil || len(t.receiversOf(p.id)) > 0 {
		return
	}
	peers := maps.Clone(old)
	delete(peers, p.id)
	t.peers.Store(&peers)
	t.stopPeer(p)
	p.log.Info("dropped a provisional peer that is no longer connected")
}
