package conditions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/cluster"
	"github.com/quorumkv/quorumkv/test/hosts"
)

const ballastMiB = 16

// A testbed is a system into which a plan's faults can be injected.
type testbed struct {
	*system
	plan    plan
	network *hosts.Network
	links   *impairedLinks
	byRole  []*member

	firstTerm uint64
	probes    []probe
}

type member struct {
	*cluster.Node
	bed       *testbed
	id        uint64
	role      role
	host      *hosts.Host
	syncDelay *hosts.SyncDelay
	volume    *hosts.Volume              // nil unless the plan needs one
	throttles map[int]*cluster.Throttles // by IOPS
}

// newTestbed lays out the hosts and members, and starts nothing.
func newTestbed(t *testing.T, program cluster.Program, p plan, logDir string) *testbed {
	network := hosts.NewNetwork(t, hosts.EthernetMTU)
	b := &testbed{
		system: &system{t: t, conditions: conditions{members: p.members}, sizes: sizes{requestTimeout: probeTimeout}, logDir: logDir},
		plan:   p, network: network, links: &impairedLinks{network: network, active: map[path][]*hosts.Link{}},
	}
	b.cluster = cluster.New(t, cluster.Config{Nodes: p.members, Program: program, Host: b.addHost})
	for i, m := range b.byRole {
		m.Node = b.cluster.Nodes[i]
		m.mountDisks()
		if !program.IsEtcd() {
			m.Set(fmt.Sprint("--disk-ballast-bytes=", ballastMiB*mib))
		}
		t.Cleanup(func() { b.saveLog(m.Node) })
	}
	return b
}

func (b *testbed) addHost(string) cluster.Host {
	m := &member{bed: b, host: b.network.Add(), throttles: map[int]*cluster.Throttles{}}
	b.network.Publish(m.host)
	m.syncDelay = hosts.DelaySyncs(b.t, m.host)
	b.byRole = append(b.byRole, m)
	return m.host.Host
}

// mountDisks keeps all files in memory, so that other users of the machine's disk have no effect.
func (m *member) mountDisks() {
	t, p := m.bed.t, m.bed.plan
	hosts.MountTmpfs(t, m.Dir)
	if !p.has(lowDisk, hungVolume, hungData, limitedDisk) {
		return
	}
	data := filepath.Join(m.Dir, "data")
	testkit.Must(t, os.Mkdir(data, 0o700))
	m.volume = hosts.MountExt4(t, data, 512*mib)
	m.Set("--data-dir=" + data)
	if p.has(hungData) {
		m.Set("--wal-dir=" + filepath.Join(m.Dir, "wal"))
	}
	for _, f := range p.faults {
		if f.faultKind == limitedDisk {
			throttles, err := cluster.OwnThrottles(t, data, cluster.DiskLimits{IOPS: f.strength, BytesPerSecond: 100 * mib})
			testkit.Must(t, err)
			m.throttles[f.strength] = throttles
		}
	}
}

// assignRoles sorts b.byRole, and returns the leader's term.
func (b *testbed) assignRoles() uint64 {
	for i, id := range b.cluster.MemberIDs() {
		b.byRole[i].id = id
	}
	leader, term := b.cluster.LeaderAfter(0)
	b.byRole[firstLeader], b.byRole[leader] = b.byRole[leader], b.byRole[firstLeader]
	slices.SortFunc(b.byRole[1:], func(x, y *member) int { return cmp.Compare(x.id, y.id) })
	for i, m := range b.byRole {
		m.role = role(i)
	}
	return term
}

// paths returns the selected paths between members.
func (b *testbed) paths(selected func(from, to role) bool) (paths []path) {
	for _, from := range b.byRole {
		for _, to := range b.byRole {
			if from != to && selected(from.role, to.role) {
				paths = append(paths, path{from.host, to.host})
			}
		}
	}
	return paths
}

// awaitServing starts the members that are not running, waits until all serve reads and writes, and returns the term.
func (b *testbed) awaitServing() (term uint64, err error) {
	ctx, cancel := context.WithTimeout(b.t.Context(), recoveryTimeout)
	defer cancel()
	b.all = nil // new connections have no retransmission backoff
	err = b.startAll(ctx)
	for i := 0; i < b.members && err == nil; i++ {
		err = b.await(ctx, "put on "+b.name(i), func(ctx context.Context) error {
			response, err := b.each[i].Put(ctx, "serving", "")
			if err == nil {
				term = response.Header.RaftTerm
			}
			return err
		})
	}
	return term, errors.Join(b.exited(), err)
}

func (m *member) next() *member { return m.bed.byRole[m.bed.plan.next(m.role)] }

func (m *member) start() { m.bed.start(m.Node) }

// stop sends SIGTERM, and SIGKILL after the default grace period of Kubernetes.
func (m *member) stop() {
	ctx, cancel := context.WithTimeout(m.bed.t.Context(), 30*time.Second)
	defer cancel()
	if m.bed.stop(ctx, m.Node) != nil && m.Running() {
		m.Kill()
	}
}
