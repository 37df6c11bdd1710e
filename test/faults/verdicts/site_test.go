package verdicts

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/e2e/haproxy"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/mtls"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// limit is far longer than any step takes.
const limit = 4 * time.Minute

// A site is a cluster in the setting of a plan.
type site struct {
	*testbed.Testbed
	t         *testing.T
	plan      plan
	quorumctl string
	flags     []string // with which quorumctl connects
	endpoints []string // that the operator knows
}

func newSite(t *testing.T, p plan, programs cluster.Release) *site {
	s := &site{t: t, plan: p, quorumctl: programs.Quorumctl, flags: []string{"--dial-timeout=20s", "--command-timeout=20s"}}
	config := cluster.Config{Program: programs.Server, InMemory: true, Token: "etcd-cluster", Flags: []string{ // etcdutl's default token
		fmt.Sprint("--election-timeout=", p.Election.Milliseconds()), fmt.Sprint("--heartbeat-interval=", p.Election.Milliseconds()/10),
	}}
	if p.Etcd {
		config.Program = cluster.Etcd(t)
	} else {
		config.Flags = append(config.Flags, "--disk-ballast-bytes=1048576")
	}
	ca := mtls.NewCA(t)
	if p.Secure {
		config.Secure = true
		config.TLS, _ = ca.Client("root")
		_, certificate := ca.Client("operator") // no user has this name, so the drill depends on its password
		s.flags = append(append(s.flags, certificate...), "--user=root:secret")
	}
	s.Testbed = testbed.New(t, testbed.Config{Plan: testbed.Plan{Members: p.Members}, Cluster: config, Layout: testbed.MachineDisk, MTU: hosts.LargeMTU})
	for _, m := range s.Members {
		if p.Secure {
			m.Set(ca.MemberFlags(m.Name, m.Host.IP, "127.0.0.1")...)
		}
		if p.Proxy {
			m.Set(haproxy.MemberFlag(t, m.Host.IP))
		}
	}
	s.Cluster.StartAll()
	s.awaitServing()
	if p.Secure {
		s.enablePasswords()
	}
	s.connect()
	if p.Compacted {
		var application sync.WaitGroup
		application.Go(s.writeAndCompact)
		t.Cleanup(application.Wait)
	}
	return s
}

func (s *site) enablePasswords() {
	ctx, client := s.t.Context(), s.Cluster.Client()
	must := func(_ any, err error) { testkit.Must(s.t, err) }
	must(client.UserAdd(ctx, "root", "secret"))
	must(client.UserGrantRole(ctx, "root", "root"))
	must(client.AuthEnable(ctx))
}

// connect sets the delays and the operator's endpoints.
func (s *site) connect() {
	s.endpoints = s.Cluster.Endpoints()
	toMembers := s.plan.RoundTrip
	if s.plan.Proxy {
		s.endpoints = haproxy.Start(s.t, haproxy.Serving, s.Cluster.Nodes).Endpoints
		toMembers = min(toMembers, 20*time.Millisecond) // the configuration's timeouts are for a nearby proxy
	}
	if s.plan.RoundTrip > 0 {
		s.Shape(hosts.Link{Delay: s.plan.RoundTrip / 2}, testbed.EveryLink)
		s.ShapeClients(hosts.Link{Delay: toMembers / 2})
	}
}

// writeAndCompact removes the whole history every two seconds, until the test ends.
func (s *site) writeAndCompact() {
	for testbed.Sleep(s.t.Context(), 2*time.Second) == nil {
		ctx, cancel := context.WithTimeout(s.t.Context(), s.plan.Election)
		if put, err := s.Cluster.Client().Put(ctx, "application", "value"); err == nil {
			_, _ = s.Cluster.Client().Compact(ctx, put.Header.Revision) // faults make some requests fail
		}
		cancel()
	}
}

// revision waits until a member serves a linearizable read, and returns the store's revision.
func (s *site) revision(m *testbed.Member) int64 {
	for deadline := time.Now().Add(limit); ; testbed.Sleep(s.t.Context(), s.plan.Election/10) {
		ctx, cancel := context.WithTimeout(s.t.Context(), s.plan.Election)
		got, err := m.Client().Get(ctx, "application")
		cancel()
		if err == nil {
			return got.Header.Revision
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("%s does not serve: %v", m.Name, err)
		}
	}
}

func (s *site) awaitServing() {
	for _, m := range s.Members {
		s.revision(m)
	}
}

func (s *site) run(program, format string, args ...any) {
	s.t.Helper()
	line := fmt.Sprintf(format, args...)
	if r := cluster.Run(s.t, program, strings.Fields(line), limit); r.Code != 0 {
		s.t.Fatalf("%s %s: exit code %d\n%s%s", program, line, r.Code, r.Stdout, r.Stderr)
	}
}
