package canstop

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/cluster"
	"github.com/quorumkv/quorumkv/test/hosts"
)

// gracePeriod is the time between SIGTERM and SIGKILL.
const gracePeriod = 10 * time.Second

type testbed struct {
	network *hosts.Network
	cluster *cluster.Cluster
	members []*member // by their numbers in the plan
}

type member struct {
	*cluster.Node
	bed    *testbed
	zone   string
	client *clientv3.Client
	host   *hosts.Host
	syncs  *hosts.SyncDelay
	volume *hosts.Volume // nil unless the plan needs one
	frozen bool
}

// startTestbed starts a cluster in three zones. Of five members, 0 and 1 share a zone, as do 2 and 3.
func startTestbed(t *testing.T, p plan) *testbed {
	b := &testbed{network: hosts.NewNetwork(t, hosts.EthernetMTU)}
	b.cluster = cluster.New(t, cluster.Config{Nodes: p.members, Program: cluster.QuorumKV(t), Host: func(string) cluster.Host {
		m := &member{bed: b, host: b.network.Add()}
		m.syncs = hosts.DelaySyncs(t, m.host)
		b.members = append(b.members, m)
		return m.host.Host
	}})
	disk := inMemory
	for _, f := range p.faults {
		disk = max(disk, f.disk)
	}
	for i, m := range b.members {
		m.Node, m.zone = b.cluster.Nodes[i], fmt.Sprint("z", i/(p.members/2)+1)
		m.Set("--zone="+m.zone, "--disk-ballast-bytes=16777216")
		m.mount(t, disk)
		t.Cleanup(m.releaseDisk)
	}

	// The last member starts after the election. The others are interchangeable, so a plan does not depend on the winner.
	candidates := slices.Clone(b.members[:p.members-1])
	for _, m := range candidates {
		m.Start()
	}
	for _, m := range candidates {
		m.AwaitReady()
	}
	leader := b.cluster.Leader()
	b.cluster.StartAll()
	for i, m := range b.members {
		m.client = b.cluster.Client(i)
	}
	for i, m := range candidates {
		b.members[i^leader] = m // XOR keeps the pairs together
	}
	b.cluster.AwaitHealthy()
	return b
}

// mount keeps all files in memory, so that other users of the machine's disk have no effect.
func (m *member) mount(t *testing.T, disk layout) {
	hosts.MountTmpfs(t, m.Dir)
	if disk >= oneVolume {
		data := filepath.Join(m.Dir, "data")
		testkit.Must(t, os.Mkdir(data, 0o700))
		m.volume = hosts.MountExt4(t, data, 512<<20)
		m.Set("--data-dir=" + data)
	}
	if disk == separateWAL {
		m.Set("--wal-dir=" + filepath.Join(m.Dir, "wal"))
	}
}

// releaseDisk removes the disk's faults, because a process cannot be killed while it waits for its disk.
func (m *member) releaseDisk() {
	m.syncs.Set(0)
	if m.volume != nil {
		m.volume.Reset()
	}
}

// stop stops the members at the same time.
func stop(members []*member, method stopMethod) {
	deadline := time.Now()
	for _, m := range members {
		switch method {
		case terminate:
			m.Terminate()
			deadline = time.Now().Add(gracePeriod)
		case powerOff:
			m.bed.network.SetUplink(m.host, cut)
		}
	}
	for slices.ContainsFunc(members, (*member).Running) && time.Now().Before(deadline) {
		time.Sleep(50 * time.Millisecond)
	}
	for _, m := range members {
		if m.releaseDisk(); m.Running() {
			m.Kill()
		}
	}
}
