package lifecycle

import (
	"errors"
	"slices"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// setUp is the first step of every plan: a new cluster of this build, of the previous release, or of etcd.
var setUp = kind{
	name: "set-up",
	plan: func(m *model, c *choices) func(*run) {
		origin := c.IntN(5)
		if origin == 0 {
			m.onEtcd, m.members = true, []string{etcdMachine}
			c.describe("etcd")
			return (*run).setUpEtcd
		}
		m.members = slices.Clone(machineNames[:pick(c, 1, 3)])
		if len(m.members) == 1 {
			m.first = m.members[0]
		}
		c.describe("%v", m.members)
		m.compression = true
		if origin == 1 {
			m.outdated = slices.Clone(m.members)
			c.describe(" with the previous release")
			if m.compression = c.oneIn(2); !m.compression {
				c.describe(" without compression")
			}
		}
		if c.oneIn(3) {
			m.issueCertificates()
			c.describe(" with mTLS")
		}
		return (*run).setUpCluster
	},
}

func (r *run) setUpEtcd() {
	r.operator.quorumctl = r.current.Quorumctl
	m := r.machine(etcdMachine)
	r.provision(m, bootstrap{initialCluster: []*machine{m}})
	r.installEtcd(m)
	r.start(m)
}

func (r *run) setUpCluster() {
	r.operator.quorumctl = r.current.Quorumctl
	if len(r.model.outdated) > 0 {
		release, err := cluster.Released(cluster.PreviousRelease)
		if skipper, ok := r.t.(interface{ Skipf(string, ...any) }); ok && errors.Is(err, cluster.ErrNoHistory) {
			skipper.Skipf("%v: the previous release cannot be built", err)
		}
		r.must(err)
		r.previous = Programs{Server: release.Server.Path, Quorumctl: release.Quorumctl}
		r.operator.quorumctl = r.previous.Quorumctl
	}
	if r.model.tls {
		r.newCA(noMistake)
		r.issueClients()
		r.moveClientsToTLS()
	}
	members := r.machinesNamed(r.model.members)
	for _, m := range members {
		r.provision(m, bootstrap{initialCluster: members, uncompressed: !r.model.compression})
	}
	r.start(members...)
}
