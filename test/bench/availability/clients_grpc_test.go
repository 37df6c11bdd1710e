package availability

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/e2e/haproxy"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// startRoundRobin starts a gRPC client without the retries of etcd's library, like the clients of other languages.
func startRoundRobin(c *client) {
	var state resolver.State
	for _, m := range c.Members {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: m.ClientAddr, ServerName: m.Host.Name})
	}
	members := manual.NewBuilderWithScheme("members")
	members.InitialState(state)
	conn, err := grpc.NewClient("members:///", grpc.WithResolvers(members), grpc.WithTransportCredentials(credentials.NewTLS(c.rootTLS)),
		grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy":"round_robin"}`))
	testkit.Must(c.t, err)
	c.t.Cleanup(func() { conn.Close() })
	kv, key := pb.NewKVClient(conn), []byte(c.name)
	put := func(ctx context.Context) error { return errorOf(kv.Put(ctx, &pb.PutRequest{Key: key})) }
	get := func(ctx context.Context) error { return errorOf(kv.Range(ctx, &pb.RangeRequest{Key: key})) }
	c.run("calls", func(a *activity) { a.openLoop(50*time.Millisecond, requestDeadline, put, get) })
}

func startDirectPython(c *client) { c.runPython(c.victim.ClientURL()) }

func startProxiedPython(c *client) {
	nodes := slices.Clone(c.Cluster.Nodes)
	first := slices.Index(nodes, c.victim.Node)
	nodes[0], nodes[first] = nodes[first], nodes[0]
	proxy := haproxy.Start(c.t, c.event.healthCheck(c.Cluster.Program), nodes)
	python, watch := c.runPython(proxy.Endpoints[0])
	c.beforeEvent = func() { c.returnToVictim(proxy, python, watch) }
}

// returnToVictim waits until a proxied client uses the event's member. The start of all clients can delay a health check. The proxy then
// moves the connection, and the event would miss this client on one of the two systems.
func (c *client) returnToVictim(proxy *haproxy.Proxy, python *pythonClient, watch *activity) {
	var reloaded time.Time
	testkit.Eventually(c.t, c.name+" uses "+c.victim.Name, func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), requestDeadline)
		defer cancel()
		member, _, err := python.call(ctx, operation{key: c.name, serializable: true})
		if err == nil && member != c.victim.ID {
			c.t.Logf("HAProxy has moved %s before the event, and is reloaded", c.name)
			proxy.Reload(c.t).AwaitExit(testkit.Timeout)
			reloaded = time.Now()
		}
		return err == nil && member == c.victim.ID && !slices.Contains(c.idleSince(reloaded), watch)
	})
}

func (e clusterEvent) healthCheck(program cluster.Program) string {
	if program.IsEtcd() {
		return cmp.Or(e.etcdCheck, "/readyz")
	}
	return haproxy.Serving
}

func (c *client) runPython(endpoint string) (python *pythonClient, watch *activity) {
	watch, delivers := c.newActivity("watch"), false
	python = c.startPython(endpoint, watchedKey, requestDeadline, pythonStreams{
		event: func(int64) {
			delivers = true
			watch.succeed()
		},
		watchEnded: func() {
			if delivers {
				c.record(endedWatch, "the iterator has ended")
			}
			delivers = false
		},
		leaseLost: func() { c.record(lostLease, "a renewal has found no lease") },
	})
	send := func(size int) call {
		return func(ctx context.Context) error {
			_, _, err := python.call(ctx, operation{key: c.name, size: size})
			return err
		}
	}
	c.run("calls", func(a *activity) { a.openLoop(200*time.Millisecond, requestDeadline, send(256), send(0)) })
	c.run("leases", func(a *activity) {
		select {
		case ready := <-python.ready:
			if !ready {
				c.t.Error(pythonExited)
			}
			a.holdUntilHealed()
		case <-c.running.Done():
		}
	})
	return python, watch
}
