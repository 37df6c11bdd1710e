package memorylimit

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const sampleInterval = 10 * time.Millisecond

// memoryMonitor samples the anonymous memory of the members. The kernel's own peak is of no use: it includes the page cache, which
// grows to the limit.
type memoryMonitor struct {
	groups []*cluster.Cgroup

	mu     sync.Mutex
	phases []phase
}

// phase is a part of a case, with the peak of the largest member.
type phase struct {
	name string
	peak int64
}

// limitMemory gives each member a cgroup and monitors it until the test ends. An OOM kill fails the test.
func limitMemory(t *testing.T, cgroups *cluster.Cgroups, c *cluster.Cluster, limit int64) *memoryMonitor {
	m := &memoryMonitor{}
	for _, n := range c.Nodes {
		m.groups = append(m.groups, cgroups.Limit(n, limit))
	}
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for range ticks(t.Context(), sampleInterval) {
			if err := m.sample(); err != nil {
				t.Error(err)
				return
			}
		}
	})
	t.Cleanup(func() {
		sampler.Wait()
		for i, g := range m.groups {
			if kills, err := g.OOMKills(); err != nil {
				t.Error(err)
			} else if kills > 0 {
				t.Errorf("the kernel killed %s at its memory limit", c.Nodes[i].Name)
			}
		}
	})
	return m
}

func (m *memoryMonitor) begin(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.phases = append(m.phases, phase{name: name})
}

func (m *memoryMonitor) sample() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.phases) == 0 {
		return nil
	}
	current := &m.phases[len(m.phases)-1]
	for _, g := range m.groups {
		bytes, err := g.Anonymous()
		if err != nil {
			return err
		}
		current.peak = max(current.peak, bytes)
	}
	return nil
}

func (m *memoryMonitor) String() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var peaks []string
	for _, p := range m.phases {
		peaks = append(peaks, fmt.Sprintf("%s %d", p.name, p.peak>>20))
	}
	return "peak memory in MiB: " + strings.Join(peaks, ", ")
}
