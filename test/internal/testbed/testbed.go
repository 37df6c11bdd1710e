package testbed

import (
	"cmp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

// Config describes a testbed.
type Config struct {
	// Plan gives the number of members, and the steps for which their disks and names are prepared.
	Plan Plan
	// Cluster configures the processes. The testbed sets its fields Nodes and Host.
	Cluster cluster.Config

	MTU int  // 0: hosts.EthernetMTU
	DNS bool // members advertise DNS names, even if no step needs them

	Layout     Layout        // of the members' files, unless a step needs a later one
	NormalSync time.Duration // the time that a sync takes without a fault

	// GracePeriod is the time from SIGTERM to SIGKILL. Without one, a member that does not exit fails the test.
	GracePeriod time.Duration
	// LogDir receives the server logs, if it is set.
	LogDir string
}

// A Testbed is a cluster in which each member has a host of its own.
type Testbed struct {
	Cluster *cluster.Cluster
	Network *hosts.Network
	// Members has the order in which steps number them. It can be rearranged while no step is beginning.
	Members []*Member

	t      *testing.T
	config Config
	links  *impairedLinks

	mu     sync.Mutex
	onHeal []func()
}

// New lays out the hosts and members, and starts nothing. When the test ends, it removes all faults, processes and volumes.
func New(t *testing.T, config Config) *Testbed {
	t.Helper()
	for _, step := range config.Plan.Steps {
		config.Layout = max(config.Layout, step.Fault.layout)
	}
	config.DNS = config.DNS || config.Plan.Has(NewAddress)

	b := &Testbed{t: t, config: config, Network: hosts.NewNetwork(t, cmp.Or(config.MTU, hosts.EthernetMTU))}
	b.links = newImpairedLinks(b.Network)
	config.Cluster.Nodes, config.Cluster.Host = config.Plan.Members, b.addHost
	b.Cluster = cluster.New(t, config.Cluster)
	for i, m := range b.Members {
		m.attach(b.Cluster.Nodes[i])
	}
	t.Cleanup(b.Heal) // a process cannot be killed while it waits for its disk
	return b
}

// Add lays out a member that does not take part in the bootstrap. The flags say how it joins.
func (b *Testbed) Add(flags ...string) *Member {
	node := b.Cluster.Add(flags...)
	m := b.Members[len(b.Members)-1]
	m.attach(node)
	b.t.Cleanup(b.Heal)
	return m
}

func (b *Testbed) addHost(string) cluster.Host {
	m := &Member{bed: b, Host: b.Network.Add()}
	if b.config.DNS {
		b.Network.Publish(m.Host)
	}
	if b.config.Layout != MachineDisk {
		m.syncs = hosts.DelaySyncs(b.t, m.Host)
		m.syncs.Set(b.config.NormalSync)
	}
	b.Members = append(b.Members, m)
	return m.Host.Host
}

// Start starts the members that are not running, waits until they are ready, and records all members' IDs.
func (b *Testbed) Start() {
	b.t.Helper()
	b.Cluster.StartAll()
	ids := b.Cluster.MemberIDs()
	for _, m := range b.Members {
		m.ID = ids[m.nodeIndex()]
	}
}

// AssignRoles makes the current leader member 0, by exchanging the two, and returns its term.
func (b *Testbed) AssignRoles() (term uint64) {
	b.t.Helper()
	node, term := b.Cluster.LeaderAfter(0)
	leader := slices.IndexFunc(b.Members, func(m *Member) bool { return m.nodeIndex() == node })
	b.Members[0], b.Members[leader] = b.Members[leader], b.Members[0]
	return term
}

// Exited returns the members whose processes have ended by themselves, and have not been started again.
func (b *Testbed) Exited() []*Member {
	return slices.DeleteFunc(slices.Clone(b.Members), func(m *Member) bool { return !m.exited() })
}
