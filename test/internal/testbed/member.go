package testbed

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

// pollInterval is for the states of a process that no event announces.
const pollInterval = 20 * time.Millisecond

// A Member is a node with its host and its disk.
type Member struct {
	*cluster.Node
	Host *hosts.Host
	ID   uint64 // set by [Testbed.Start]

	bed       *Testbed
	dataDir   string
	syncs     *hosts.SyncDelay           // nil on the machine's disk
	volume    *hosts.Volume              // nil unless the layout has one
	throttles map[int]*cluster.Throttles // by IOPS

	mu    sync.Mutex
	hangs []func() // each ends a fault that keeps the process from exiting
}

func (m *Member) attach(node *cluster.Node) {
	m.Node = node
	m.mountDisks()
	m.bed.t.Cleanup(m.saveLog)
	m.bed.t.Cleanup(m.End)
}

// number returns the member's number in steps.
func (m *Member) number() int { return slices.Index(m.bed.Members, m) }

func (m *Member) nodeIndex() int { return slices.Index(m.bed.Cluster.Nodes, m.Node) }

func (m *Member) exited() bool { return m.Generation()%2 == 1 && !m.Running() }

// Client returns the cluster's client for this member's endpoint.
func (m *Member) Client() *clientv3.Client { return m.bed.Cluster.Client(m.nodeIndex()) }

// Start saves the server log of the last process, launches a new process and returns at once.
func (m *Member) Start() {
	m.saveLog()
	m.Node.Start()
}

// Kill sends SIGKILL and waits for the exit. It first ends the faults that make the member's disk hang.
func (m *Member) Kill() {
	m.mu.Lock()
	hangs := m.hangs
	m.hangs = nil
	m.mu.Unlock()
	for _, end := range hangs {
		end()
	}
	m.Node.Kill()
}

// StopBefore sends SIGTERM and waits for the exit. If ctx ends first, it returns an error and does not fail the test.
func (m *Member) StopBefore(ctx context.Context) error {
	m.Terminate()
	for m.Running() {
		if err := Sleep(ctx, pollInterval); err != nil {
			return fmt.Errorf("%s is still running after SIGTERM: %w", m.Name, err)
		}
	}
	m.AwaitExit(time.Now(), testkit.Timeout)
	return nil
}

// stop stops the process as a service manager does.
func (m *Member) stop() {
	grace := m.bed.config.GracePeriod
	if grace == 0 {
		m.Stop()
		return
	}
	ctx, cancel := context.WithTimeout(m.bed.t.Context(), grace)
	defer cancel()
	if m.StopBefore(ctx) != nil && m.Running() {
		m.Kill()
	}
}

// startAgain starts a member that a fault has stopped, unless the test has ended.
func (m *Member) startAgain() {
	if m.bed.t.Context().Err() == nil {
		m.Start()
	}
}
