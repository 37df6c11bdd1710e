package testbed

import (
	"slices"
	"sync"

	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

// A path is one direction of a link. Without a receiver, it is the sender's uplink.
type path struct{ from, to *hosts.Host }

// Shape gives the selected directions of the links between members a delay, a bandwidth or a loss, until [Testbed.Heal]. It describes
// the network in which a cluster runs, and the faults of links apply in addition.
func (b *Testbed) Shape(link hosts.Link, selected func(from, to int) bool) {
	b.endOnHeal(b.links.impair(b.paths(selected), link))
}

// EveryLink selects all links for [Testbed.Shape].
func EveryLink(_, _ int) bool { return true }

// paths returns the selected paths between members.
func (b *Testbed) paths(selected func(from, to int) bool) (paths []path) {
	for from, sender := range b.Members {
		for to, receiver := range b.Members {
			if from != to && selected(from, to) {
				paths = append(paths, path{sender.Host, receiver.Host})
			}
		}
	}
	return paths
}

// impairedLinks lets several faults affect the same link, and end independently.
type impairedLinks struct {
	network *hosts.Network
	mu      sync.Mutex
	active  map[path][]*hosts.Link
}

func newImpairedLinks(network *hosts.Network) *impairedLinks {
	return &impairedLinks{network: network, active: map[path][]*hosts.Link{}}
}

func (l *impairedLinks) impair(paths []path, impairment hosts.Link) (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range paths {
		l.set(p, append(l.active[p], &impairment))
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, p := range paths {
			l.set(p, slices.DeleteFunc(l.active[p], func(other *hosts.Link) bool { return other == &impairment }))
		}
	}
}

func (l *impairedLinks) set(p path, impairments []*hosts.Link) {
	l.active[p] = impairments
	if p.to == nil {
		l.network.SetUplink(p.from, worstOf(impairments))
	} else {
		l.network.Set(p.from, p.to, worstOf(impairments))
	}
}

// worstOf does not add delays or losses, because a fault of every member reaches each link from both ends.
func worstOf(links []*hosts.Link) (worst hosts.Link) {
	for _, l := range links {
		worst.Delay, worst.Loss = max(worst.Delay, l.Delay), max(worst.Loss, l.Loss)
		if l.BitsPerSecond > 0 && (worst.BitsPerSecond == 0 || l.BitsPerSecond < worst.BitsPerSecond) {
			worst.BitsPerSecond, worst.Queue = l.BitsPerSecond, l.Queue
		}
		if earlier := worst.Drop; l.Drop != nil {
			worst.Drop = func(packet []byte) bool { return l.Drop(packet) || earlier != nil && earlier(packet) }
		}
	}
	return worst
}
