package canstop

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// gracePeriod is the time between SIGTERM and SIGKILL.
const gracePeriod = 10 * time.Second

// A zonedCluster is a cluster in three zones.
type zonedCluster struct {
	*testbed.Testbed
	zones map[*testbed.Member]string
}

func startCluster(t *testing.T, p plan, server cluster.Program) zonedCluster {
	c := zonedCluster{
		Testbed: testbed.New(t, testbed.Config{Plan: p.Plan, Cluster: cluster.Config{Program: server}, GracePeriod: gracePeriod}),
		zones:   map[*testbed.Member]string{},
	}
	for i, m := range c.Members {
		c.zones[m] = fmt.Sprint("z", i/(p.Members/2)+1)
		m.Set("--zone=" + c.zones[m])
	}

	// The last member starts after the election. The others are interchangeable, so a plan does not depend on the winner.
	candidates := slices.Clone(c.Members[:p.Members-1])
	for _, m := range candidates {
		m.Start()
	}
	for _, m := range candidates {
		m.AwaitReady()
	}
	leader := c.Cluster.Leader()
	c.Start()
	for i, m := range candidates {
		c.Members[i^leader] = m // XOR keeps the pairs together
	}
	c.Cluster.AwaitHealthy()
	return c
}

// stop lets the latent faults take effect, stops the plan's member or zone, and returns the other members.
func (c zonedCluster) stop(t *testing.T, p plan) (survivors []*testbed.Member) {
	for _, step := range p.Steps {
		if consequence := consequences[step.Fault]; consequence != nil {
			c.Begin(testbed.Step{Fault: consequence, On: step.On})
		}
	}
	var stopped testbed.Set
	for i, m := range c.Members {
		if i == p.Stop || p.WholeZone && c.zones[m] == c.zones[c.Members[p.Stop]] {
			stopped |= testbed.Only(i)
		} else {
			survivors = append(survivors, m)
		}
	}
	method, err := testbed.Named(p.StopWith)
	testkit.Must(t, err)
	c.Begin(testbed.Step{Fault: method, On: stopped})
	return survivors
}
