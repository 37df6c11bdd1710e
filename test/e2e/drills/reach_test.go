package drills

import (
	"fmt"
	"io"
	"net"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// roundRobin starts a TCP load balancer, and returns its address.
func roundRobin(t *testing.T, nodes []*cluster.Node) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	t.Cleanup(func() { listener.Close() })
	pipe := func(to, from net.Conn) {
		defer to.Close()
		_, _ = io.Copy(to, from)
	}
	go func() {
		for n := 0; ; n++ {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			member, err := net.Dial("tcp", nodes[n%len(nodes)].ClientAddr)
			if err != nil {
				client.Close()
				continue
			}
			go pipe(client, member)
			go pipe(member, client)
		}
	}()
	return listener.Addr().String()
}

func TestEqualNamesBehindLoadBalancer(t *testing.T) {
	t.Parallel()
	c := drillable(t)
	for _, n := range c.Nodes {
		n.Stop()
		n.Unset("--initial-cluster")
		n.Set("--name=default")
		n.Restart()
	}
	testkit.Eventually(t, "all members have the same name", func() bool {
		list, err := c.Client().MemberList(t.Context())
		return err == nil && !slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return m.Name != "default" })
	})
	c.AwaitHealthy()
	// Without TLS, the token goes only to the given endpoints.
	refused(t, []string{roundRobin(t, c.Nodes)}, []string{"the members' own addresses"}, "split-brain", "--drills-token", token)
	_, wait := startDrill(t, c.Endpoints(), "split-brain", "--rounds=1", "--duration=1s")
	r := wait()
	labels := map[string]bool{}
	for _, m := range r.Cluster.Members {
		labels[m.Name] = true
	}
	if !Acceptable(r) || len(labels) != 3 {
		t.Errorf("%s on %+v: %s", r.Verdict, r.Cluster.Members, r.Summary)
	}
}

// The members advertise addresses that the drill cannot reach.
func TestLoadBalancerAloneIsRefused(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, cluster.Config{InMemory: true, Program: cluster.QuorumKV(t)})
	for _, n := range c.Nodes {
		n.Set(fmt.Sprint("--advertise-client-urls=http://127.0.0.1:", cluster.ReservePort(t)))
	}
	c.StartAll()
	refused(t, []string{roundRobin(t, c.Nodes)}, []string{"leads to several members"}, "observe")
}
