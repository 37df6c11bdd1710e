package states

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/mtls"
)

const (
	// catchUpTime is longer than gRPC's connect timeout of 20 s, so every client gives up a held handshake at least once.
	catchUpTime = 25 * time.Second
	// callTimeout lets a call on the member that catches up fail within catchUpTime.
	callTimeout = 10 * time.Second
)

// slowCatchUp is a cluster whose third member has missed more data than its link carries in catchUpTime.
type slowCatchUp struct {
	*cluster.Cluster
	t        *testing.T
	links    peerLinks
	password string      // of root, or "" without authentication
	security *tls.Config // nil without mTLS
	tlsFlags []string    // of quorumctl
}

// QUORUMKV_TEST_SERVER=etcd runs the clients against etcd.
func TestLongCatchUpFailsNoClient(t *testing.T) {
	requireSuite(t)
	for _, setup := range []string{"open", "passwords", "mTLS"} {
		t.Run(setup, func(t *testing.T) {
			c := newSlowCatchUp(t, setup)
			python := cluster.Background(t, "/usr/bin/python3", c.pythonArguments())
			python.AwaitLine("progress", testkit.Timeout)
			ctx, stop := context.WithCancel(t.Context())
			var clients sync.WaitGroup
			defer clients.Wait()
			defer stop()
			for name, call := range c.calls() {
				clients.Go(func() { c.repeat(ctx, name, call) })
			}

			n, slowLink := c.Nodes[2], time.After(catchUpTime)
			c.links.throttled.Store(true)
			n.Start()
			testkit.Eventually(t, "the member receives its data", c.links.sawBulk.Load)
			if !c.Program.IsEtcd() {
				c.inspect(n)
			}
			<-slowLink
			if _, ready := n.AwaitLog("ready to serve client requests", time.Millisecond); ready {
				t.Error("the member has caught up too early")
			}
			c.links.throttled.Store(false)
			t.Logf("caught up after %v", n.AwaitReady())
			python.AwaitLines("progress", countLines(python, "progress")+2, testkit.Timeout)
			_, output := python.End(unix.SIGTERM)
			if failures := strings.Count(output, "failed"); failures > 0 {
				t.Errorf("Python: %d calls failed:\n%s", failures, output)
			}
		})
	}
}

func newSlowCatchUp(t *testing.T, setup string) *slowCatchUp {
	c := &slowCatchUp{t: t}
	config := cluster.Config{InMemory: true, Flags: []string{"--bcrypt-cost=4"}}
	switch setup {
	case "passwords":
		c.password, config.User, config.Password = password, "root", password
	case "mTLS":
		ca := mtls.NewCA(t)
		c.security, c.tlsFlags = ca.Client("app")
		config.Secure, config.TLS = true, c.security
		config.NodeFlags = func(name string) []string { return ca.MemberFlags(name, "localhost", "127.0.0.1") }
	}
	c.Cluster = cluster.New(t, config)
	c.links.intercept(t, c.Nodes[2])
	c.StartAll()
	admin := c.Client(0, 1)
	if c.password != "" {
		enableAuthentication(t, admin)
	}
	c.Revision(2)
	c.Nodes[2].Stop()
	storeRandom(t, admin, 250, 32<<10)
	return c
}

func (c *slowCatchUp) pythonArguments() []string {
	args := []string{"testdata/roundrobin.py", strings.Join(c.addresses(), ","), c.password}
	return append(args, filesOf(c.tlsFlags)...)
}

func (c *slowCatchUp) addresses() (all []string) {
	for _, n := range c.Nodes {
		all = append(all, n.ClientAddr)
	}
	return all
}

// repeat begins a call four times a second until ctx ends, and lets the last calls finish.
func (c *slowCatchUp) repeat(ctx context.Context, name string, call func(context.Context) error) {
	var calls sync.WaitGroup
	var mu sync.Mutex
	var failures []error
	count, pace := 0, time.Tick(250*time.Millisecond)
	for ; ctx.Err() == nil; <-pace {
		count++
		calls.Go(func() {
			limited, cancel := context.WithTimeout(context.Background(), callTimeout)
			defer cancel()
			if err := call(limited); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failures = append(failures, err)
			}
		})
	}
	if calls.Wait(); len(failures) > 0 {
		c.t.Errorf("%s: %d of %d calls failed, the first with: %v", name, len(failures), count, failures[0])
	}
}

// calls returns the calls of clients that have all three endpoints.
func (c *slowCatchUp) calls() map[string]func(context.Context) error {
	client, plain, token := c.Client(), c.dialRoundRobin(), ""
	if c.password != "" {
		r, err := pb.NewAuthClient(plain).Authenticate(c.t.Context(), login)
		testkit.Must(c.t, err)
		token = r.Token
	}
	withToken := func(ctx context.Context) context.Context {
		if token == "" {
			return ctx
		}
		return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
	}
	return map[string]func(context.Context) error{
		"plain gRPC get": func(ctx context.Context) error {
			return succeeds(pb.NewKVClient(plain).Range(withToken(ctx), linearizableGet))
		},
		"plain gRPC put": func(ctx context.Context) error {
			return succeeds(pb.NewKVClient(plain).Put(withToken(ctx), &pb.PutRequest{Key: key}))
		},
		"streamed list": func(ctx context.Context) error {
			pieces, err := client.GetStream(ctx, string(key), clientv3.WithPrefix())
			if err != nil {
				return err
			}
			return succeeds(clientv3.GetStreamToGetResponse(pieces))
		},
		"new client with Sync and a session": c.holdSession,
	}
}

func (c *slowCatchUp) dialRoundRobin() *grpc.ClientConn {
	var state resolver.State
	for _, address := range c.addresses() {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address, ServerName: "localhost"})
	}
	members, security := manual.NewBuilderWithScheme("members"), insecure.NewCredentials()
	members.InitialState(state)
	if c.security != nil {
		security = credentials.NewTLS(c.security)
	}
	conn, err := grpc.NewClient("members:///", grpc.WithResolvers(members), grpc.WithTransportCredentials(security),
		grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy":"round_robin"}`))
	testkit.Must(c.t, err)
	c.t.Cleanup(func() { conn.Close() })
	return conn
}

// holdSession connects a new client, and keeps a session for longer than clientv3 waits for the first response to a keep-alive.
func (c *slowCatchUp) holdSession(ctx context.Context) error {
	config := clientv3.Config{Context: ctx, Endpoints: c.Endpoints(), TLS: c.security, Logger: zap.NewNop()}
	if c.password != "" {
		config.Username, config.Password = "root", c.password
	}
	client, err := clientv3.New(config)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.Sync(ctx); err != nil || len(client.Endpoints()) != len(c.Nodes) {
		return errors.Join(fmt.Errorf("the endpoints after Sync are %q", client.Endpoints()), err)
	}
	session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
	if err != nil {
		return err
	}
	defer session.Orphan()
	select {
	case <-session.Done():
		return errors.Join(errors.New("the session has ended"), ctx.Err())
	case <-time.After(7 * time.Second):
		return nil
	}
}

// inspect checks that operators reach a member that catches up. A password login needs the member to have all entries.
func (c *slowCatchUp) inspect(n *cluster.Node) {
	quorumctl := func(command ...string) cluster.Result {
		return cluster.Run(c.t, cluster.Quorumctl(c.t), slices.Concat(c.tlsFlags, []string{"--endpoints=" + n.ClientURL()}, command), testkit.Timeout)
	}
	if c.password == "" {
		for command, want := range map[string]string{
			"endpoint status":             "has not caught up",
			"endpoint hashkv":             n.ClientURL(),
			"member list --consistency s": c.Nodes[0].ClientURL(),
			"get k --consistency s":       "has not caught up",
		} {
			began, r := time.Now(), quorumctl(strings.Fields(command)...)
			timelimit.Check(c.t, command, time.Since(began), time.Second)
			if r.Code != 0 || !strings.Contains(r.Stdout+r.Stderr, want) {
				c.t.Errorf("%s: exit code %d, and no %q in: %s%s", command, r.Code, want, r.Stdout, r.Stderr)
			}
		}
		if r := quorumctl("put", "k", "v", "--command-timeout=1s"); !strings.Contains(r.Stderr, "is still catching up") {
			c.t.Errorf("a put has exit code %d: %s", r.Code, r.Stderr)
		}
	}
	for _, http2 := range []bool{false, true} {
		transport := &http.Transport{TLSClientConfig: c.security.Clone(), Protocols: new(http.Protocols)}
		defer transport.CloseIdleConnections()
		transport.Protocols.SetHTTP1(!http2)
		transport.Protocols.SetHTTP2(http2)
		transport.Protocols.SetUnencryptedHTTP2(http2)
		client := http.Client{Transport: transport, Timeout: callTimeout}
		const ok, unavailable = http.StatusOK, http.StatusServiceUnavailable
		for path, want := range map[string]int{"/livez": ok, "/metrics": ok, "/ui/": ok, "/readyz": unavailable, "/health": unavailable} {
			began := time.Now()
			r, err := client.Get(n.ClientURL() + path)
			testkit.Must(c.t, err)
			_, err = io.Copy(io.Discard, r.Body)
			testkit.Must(c.t, errors.Join(err, r.Body.Close()))
			timelimit.Check(c.t, path, time.Since(began), time.Second)
			if r.StatusCode != want {
				c.t.Errorf("%s over %s: %s", path, r.Proto, r.Status)
			}
		}
	}
}
