package survival

import (
	"time"

	"github.com/quorumkv/quorumkv/test/hosts"
)

// A fault affects one member. The links between clients and members always work.
type fault struct {
	name           string
	inject, repair func(*member)
}

var (
	isolate   = fault{"isolate", setPeerLinks(hosts.Link{Loss: 1}), setPeerLinks(hosts.Link{})}
	blackHole = fault{"drop large packets of", setPeerLinks(hosts.Link{Drop: hosts.LargerThan(1400)}), setPeerLinks(hosts.Link{})}
	cutLink   = fault{"cut the first leader from", setLeaderLink(hosts.Link{Loss: 1}), setLeaderLink(hosts.Link{})}
	kill      = fault{"kill", (*member).Kill, (*member).Start}
	freeze    = fault{"freeze", (*member).Pause, (*member).Continue}
	stall     = fault{"stall the disk of", func(m *member) { m.syncs.Set(time.Hour) }, func(m *member) { m.syncs.Set(0) }}
)

func setPeerLinks(l hosts.Link) func(*member) {
	return func(m *member) {
		for _, peer := range m.bed.members {
			if peer != m {
				m.setLink(peer, l)
			}
		}
	}
}

func setLeaderLink(l hosts.Link) func(*member) {
	return func(m *member) { m.setLink(m.bed.members[0], l) }
}

func (m *member) setLink(peer *member, l hosts.Link) {
	m.bed.network.Set(m.host, peer.host, l)
	m.bed.network.Set(peer.host, m.host, l)
}
