package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// Names of the figures of a diskMeter. All are per member and second.
const (
	deviceWrites    = "bytes written"
	processWrites   = "bytes written according to /proc"
	writeOperations = "write operations"
)

// diskMeter counts the bytes that are written while a system runs alone on the machine.
type diskMeter struct {
	t                           *turn
	disk                        cluster.Disk // empty if the file system names no device
	throttles                   []*cluster.Throttle
	device, process, operations int64 // counters at the start
}

// meterDisk starts to count. If the row has disk limits, it also applies them from now on.
func (t *turn) meterDisk() *diskMeter {
	m := &diskMeter{t: t}
	var err error
	if m.disk, err = cluster.DiskOf(t.s.cluster.Nodes[0].Dir); err != nil {
		t.h.Logf("    %s on %s: using the processes' counters for the bytes written: %v", t.row, t.s.name, err)
	}
	m.device, m.process = m.read()
	if t.throttles != nil {
		m.operations = m.readOperations()
		for _, n := range t.s.cluster.Nodes {
			throttle, err := t.throttles.Limit(n)
			t.check("throttle "+n.Name, err)
			m.throttles = append(m.throttles, throttle)
		}
	}
	return m
}

func (m *diskMeter) read() (device, process int64) {
	unix.Sync()
	for _, n := range m.t.s.cluster.Nodes {
		written, err := n.Written()
		m.t.check("read the I/O counters of "+n.Name, err)
		process += written
	}
	if m.disk == "" {
		return process, process
	}
	device, err := m.disk.Written()
	m.t.check("read the I/O counters of the disk", err)
	return device, process
}

func (m *diskMeter) readOperations() int64 {
	writes, err := m.disk.Writes()
	m.t.check("read the I/O counters of the disk", err)
	return writes
}

// perSecond returns the figures of a load that ran for the given time.
func (m *diskMeter) perSecond(length time.Duration) sample {
	device, process := m.read()
	device, process = device-m.device, process-m.process
	divisor := length.Seconds() * float64(len(m.t.s.cluster.Nodes))
	found := sample{deviceWrites: float64(device) / divisor, processWrites: float64(process) / divisor}
	if m.throttles != nil {
		found[writeOperations] = float64(m.readOperations()-m.operations) / divisor
	}
	for _, throttle := range m.throttles {
		written, err := throttle.Written()
		m.t.check("read the I/O counters of a cgroup", err)
		found[throttledShare] += float64(written) / float64(device)
	}
	return found
}

const (
	// monitorInterval is longer than sampleInterval, because a monitor runs for minutes on the members' CPUs.
	monitorInterval = 250 * time.Millisecond
	// diskReserve is the free space below which a monitor raises an alarm.
	diskReserve = 2 << 30
)

// peaks are the highest values that a monitor has seen, in bytes.
type peaks struct {
	allMemory int64 // anonymous memory of all members together
	memory    int64 // of the largest member
	disk      int64 // of the largest data directory
}

// monitor samples the memory and the disk usage of running members.
type monitor struct {
	alarm func(error)

	mu    sync.Mutex
	nodes []*cluster.Node
	peaks peaks
}

// startMonitor watches all members until the row ends. It calls alarm when a member has died or the disk is almost full.
func (t *turn) startMonitor(alarm func(error)) *monitor {
	m := &monitor{alarm: alarm, nodes: slices.Clone(t.s.cluster.Nodes)}
	ctx, cancel := context.WithCancel(t.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; pause(ctx, monitorInterval) {
			m.sample()
		}
	})
	t.h.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return m
}

func (m *monitor) sample() {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all int64
	for _, n := range m.nodes {
		memory, _, err := n.Memory()
		if err != nil {
			m.alarm(fmt.Errorf("%s has died: %w", n.Name, err))
		}
		disk, err := n.DiskUsage()
		if err != nil {
			m.alarm(err)
		}
		if free, err := freeSpace(n.Dir); err == nil && free < diskReserve {
			m.alarm(fmt.Errorf("only %s are free on the disk of %s", inBytes(float64(free)), n.Dir))
		}
		all += memory
		m.peaks.memory, m.peaks.disk = max(m.peaks.memory, memory), max(m.peaks.disk, disk)
	}
	m.peaks.allMemory = max(m.peaks.allMemory, all)
}

// add watches a member that has started.
func (m *monitor) add(n *cluster.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.nodes = append(m.nodes, n)
}

// remove must be called before a member is stopped.
func (m *monitor) remove(n *cluster.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.nodes = slices.DeleteFunc(m.nodes, func(other *cluster.Node) bool { return other == n })
}

// take returns the peaks since the last call.
func (m *monitor) take() (p peaks) {
	m.sample()
	m.mu.Lock()
	defer m.mu.Unlock()
	p, m.peaks = m.peaks, peaks{}
	return p
}

func freeSpace(dir string) (int64, error) {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	return int64(s.Bavail) * int64(s.Bsize), err
}
