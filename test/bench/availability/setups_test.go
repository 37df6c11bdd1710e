package availability

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/e2e/haproxy"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// A route leads from a client to the cluster.
type route string

const (
	allEndpoints  route = "all-endpoints"
	sharedName    route = "dns-name" // which has the addresses of all members
	threePorts    route = "haproxy-three-ports"
	onePort       route = "haproxy-one-port"
	localObserver route = "observer"
)

// A setup is one of the ways to connect that docs/clients.md compares.
type setup struct {
	route  route
	python bool
	check  string // the path that HAProxy checks; "" without a proxy
}

func (u setup) String() string {
	language := "go"
	if u.python {
		language = "python"
	}
	return language + "-" + string(u.route) + strings.ReplaceAll(u.check, "/", "-")
}

// setupsOf returns the setups that run beside the client with all endpoints. etcd's learners do not serve clients, and etcd has no check
// that is best for all faults: /livez misses an isolated member, and /readyz waits on every member during an election.
func setupsOf(program cluster.Program) []setup {
	setups, checks := []setup{{route: sharedName}}, []string{"/livez", "/readyz"}
	if !program.IsEtcd() {
		setups, checks = append(setups, setup{route: localObserver}, setup{route: localObserver, python: true}), []string{haproxy.Serving}
	}
	for _, check := range checks {
		setups = append(setups, setup{threePorts, false, check}, setup{onePort, false, check}, setup{onePort, true, check})
	}
	return setups
}

// A setupFault determines the limits for each setup.
type setupFault string

const (
	silentMember   setupFault = "silent"
	isolatedMember setupFault = "isolated"
	observerLink   setupFault = "observer's link"
	lostQuorum     setupFault = "no quorum"
)

type setupClient struct {
	setup
	load  *load
	proxy *haproxy.Proxy // nil without one
}

type setupResult struct {
	setup
	experience
	falseEvictions int   // of members without a fault
	readError      error // of a serializable read without a quorum
}

// startSetups starts a client for each setup. A single connection starts on the member that will fail, which is the worst case.
func (s *system) startSetups(victim *testbed.Member) (clients []*setupClient) {
	ordered := append([]*testbed.Member{victim}, slices.DeleteFunc(slices.Clone(s.voters()), func(m *testbed.Member) bool { return m == victim })...)
	var nodes []*cluster.Node
	var addresses []*hosts.Host
	for _, m := range ordered {
		nodes, addresses = append(nodes, m.Node), append(addresses, m.Host)
	}
	s.Network.PublishAll(s.sharedName(), addresses)

	var starting sync.WaitGroup
	for _, u := range setupsOf(s.Cluster.Program) {
		c := &setupClient{setup: u, load: &load{t: s.t, prefix: u.String() + "/", interval: 2 * requestInterval, deadline: requestDeadline}}
		config, reached := s.clientConfig, ordered[:1]
		if u.check != "" {
			c.proxy = haproxy.Start(s.t, u.check, nodes)
		}
		switch u.route {
		case sharedName:
			config.Endpoints = []string{strings.Replace(victim.ClientURL(), victim.Host.Name, s.sharedName(), 1)}
		case threePorts:
			config.Endpoints, reached = c.proxy.Endpoints, ordered
		case onePort:
			config.Endpoints = c.proxy.Endpoints[:1]
		case localObserver:
			config.Endpoints, reached = []string{s.Members[observer].ClientURL()}, s.Members[observer:]
		}
		clients = append(clients, c)
		starting.Go(func() {
			if u.python {
				c.load.connectPython(s, config.Endpoints[0], reached[0])
			} else {
				c.load.connectGo(config, reached)
			}
			c.load.start()
			c.load.awaitPut(reached[0].ID)
		})
	}
	if starting.Wait(); s.t.Failed() {
		s.t.FailNow()
	}
	return clients
}

// inspect returns the results that must be taken while the fault lasts.
func (c *setupClient) inspect(s *system, sc scenario) setupResult {
	r := setupResult{setup: c.setup}
	if c.proxy == nil {
		return r
	}
	if sc.setups != lostQuorum {
		for role, m := range s.voters() {
			if role != sc.victim || sc.setups == observerLink {
				r.falseEvictions += c.proxy.Evictions(m.Node)
			}
		}
	} else {
		ctx, cancel := context.WithTimeout(s.t.Context(), requestDeadline)
		defer cancel()
		_, _, r.readError = c.load.call(ctx, operation{key: "any", serializable: true})
	}
	s.AppendLog(c.String()+".log", "%s\n", strings.Join(c.proxy.Lines(), "\n"))
	return r
}

// unmet describes the limits that a result of QuorumKV does not keep.
func (r setupResult) unmet(f setupFault) (found []string) {
	atMost := func(what string, got, limit float64) {
		if !(got <= limit) { // a percentage of no requests is NaN
			found = append(found, fmt.Sprintf("%s: %.3g with %s, want at most %g", what, got, r.setup, limit))
		}
	}
	switch {
	case f == lostQuorum:
		if r.readError != nil {
			found = append(found, fmt.Sprintf("serializable read: %v with %s", r.readError, r.setup))
		}
	case r.route == localObserver && f != observerLink:
		atMost("bad requests, %", r.badPercent, 1)
		atMost("watches ended", float64(r.watchEnds), 0)
		atMost("leases lost", float64(r.leasesLost), 0)
	case r.route == threePorts || r.route == onePort:
		atMost("served again after, s", r.servedAgain.Seconds(), 3)
		atMost("healthy members evicted", float64(r.falseEvictions), 0)
		atMost("leases lost", float64(r.leasesLost), 0)
		if f == silentMember && r.python { // it does not retry the reads that were in flight
			atMost("bad requests, %", r.badPercent, 5)
		} else if f == silentMember {
			atMost("bad requests, %", r.badPercent, 2)
		}
	}
	return found
}

func TestUnmetLimits(t *testing.T) {
	for _, tc := range []struct {
		route  route
		fault  setupFault
		result setupResult
		want   string
	}{
		{localObserver, isolatedMember, setupResult{experience: experience{badPercent: 1.2}}, "bad requests, %"},
		{localObserver, silentMember, setupResult{experience: experience{watchEnds: 1}}, "watches ended"},
		{localObserver, observerLink, setupResult{experience: experience{badPercent: 100}}, ""},
		{threePorts, silentMember, setupResult{experience: experience{badPercent: 4}}, "bad requests, %"},
		{onePort, silentMember, setupResult{experience: experience{badPercent: 4}}, "bad requests, %"},
		{onePort, silentMember, setupResult{setup: setup{python: true}, experience: experience{badPercent: 4}}, ""},
		{onePort, isolatedMember, setupResult{experience: experience{servedAgain: 4 * time.Second}}, "served again after, s"},
		{onePort, isolatedMember, setupResult{experience: experience{leasesLost: 1}}, "leases lost"},
		{onePort, silentMember, setupResult{falseEvictions: 1}, "healthy members evicted"},
		{onePort, lostQuorum, setupResult{readError: context.DeadlineExceeded}, "serializable read"},
	} {
		tc.result.route = tc.route
		found := tc.result.unmet(tc.fault)
		if kind, _, _ := strings.Cut(strings.Join(found, "\n"), ":"); kind != tc.want {
			t.Errorf("%s, %s: got %q, want %q", tc.route, tc.fault, found, tc.want)
		}
	}
}
