package conditions

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/hosts"
)

// A path is one direction of a link. Without a receiver, it is the sender's uplink.
type path struct{ from, to *hosts.Host }

func toPeers(m *member) []path   { return m.bed.paths(func(from, _ role) bool { return from == m.role }) }
func fromPeers(m *member) []path { return m.bed.paths(func(_, to role) bool { return to == m.role }) }
func toNext(m *member) []path    { return []path{{m.host, m.next().host}} }
func fromNext(m *member) []path  { return []path{{m.next().host, m.host}} }
func uplink(m *member) []path    { return []path{{from: m.host}} }

func betweenPeers(m *member) []path {
	return m.bed.paths(func(from, to role) bool { return from != m.role && to != m.role })
}

func withClients(m *member) []path {
	return []path{{m.host, m.bed.network.Local}, {m.bed.network.Local, m.host}}
}

// impairedLinks lets several faults affect the same link, and end independently.
type impairedLinks struct {
	network *hosts.Network
	mu      sync.Mutex
	active  map[path][]*hosts.Link
}

func (l *impairedLinks) impair(p path, impairment hosts.Link) (undo func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.set(p, append(l.active[p], &impairment))
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.set(p, slices.DeleteFunc(l.active[p], func(other *hosts.Link) bool { return other == &impairment }))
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

func TestWorstOf(t *testing.T) {
	got := worstOf([]*hosts.Link{
		{Delay: time.Second, BitsPerSecond: 2, Drop: hosts.LargerThan(1)},
		{Delay: time.Second, BitsPerSecond: 1, Drop: hosts.LargerThan(2)},
		{Loss: 0.5},
	})
	if got.Delay != time.Second || got.BitsPerSecond != 1 || got.Loss != 0.5 || got.Drop(make([]byte, 1)) || !got.Drop(make([]byte, 2)) {
		t.Errorf("got %+v", got)
	}
}
