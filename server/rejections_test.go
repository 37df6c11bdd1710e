package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/net/http2"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/drillpb"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/server/port/porttest"
	"github.com/quorumkv/quorumkv/server/v3lockpb"
)

// guardCase makes one guard act on a client.
type guardCase struct {
	guard   guards.Guard
	name    string
	reason  string // a part of the logged reason
	trigger func(*guardRig)
	sockets bool // it needs TCP, and so the real clock
	several bool // the guard acts more than once
}

const (
	guardedRequestBytes = 256 << 10
	guardedBudget       = 128 << 10
	guardedClients      = 4
)

var connectionGuardCases = []guardCase{
	{guard: guards.ConnectionLimit, reason: "too many connections", trigger: func(r *guardRig) {
		for range guardedClients + 1 {
			_ = r.putBytes(1)
		}
	}},
	{guard: guards.ConnectionEviction, name: "idle", reason: "has sent no request", trigger: func(r *guardRig) {
		for range guardedClients + 3 {
			r.say("")
		}
	}},
	{guard: guards.ConnectionEviction, name: "operator", reason: "oldest connection for status", trigger: func(r *guardRig) {
		for range guardedClients + 2 {
			r.say("GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n")
		}
	}},
	{guard: guards.SilentConnection, name: "no byte", reason: "handshake", trigger: func(r *guardRig) { <-r.say("") }},
	{guard: guards.SilentConnection, name: "ping ignored", reason: "ping", trigger: func(r *guardRig) {
		<-r.say(string(porttest.Frames(r.t, func(*http2.Framer) {})))
	}},
	{guard: guards.PingRate, reason: "--grpc-keepalive-min-time", trigger: func(r *guardRig) {
		<-r.say(string(porttest.Frames(r.t, func(f *http2.Framer) {
			porttest.Headers(":method", "POST", ":scheme", "http", ":path", pb.KV_Put_FullMethodName, ":authority", "a",
				"content-type", "application/grpc")(f)
			for range 10 {
				_ = f.WritePing(false, [8]byte{})
			}
		})))
	}},
	{guard: guards.TLSHandshake, name: "no certificate", reason: "certificate", sockets: true, trigger: func(r *guardRig) {
		address, ca, _ := r.serveTLS()
		_ = handshake(address, ca.client(""))
	}},
	{guard: guards.TLSHandshake, name: "plain text", reason: "use https://", sockets: true, trigger: func(r *guardRig) {
		address, _, _ := r.serveTLS()
		getOver(nil, "http://"+address+"/version")
	}},
	{guard: guards.Certificate, reason: "revoked", sockets: true, trigger: func(r *guardRig) {
		address, ca, revoke := r.serveTLS()
		conn := required(tls.Dial("tcp", address, ca.client("anna")))(r.t)
		r.t.Cleanup(func() { conn.Close() })
		required(io.WriteString(conn, "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n"))(r.t)
		required(conn.Read(make([]byte, 1)))(r.t)
		revoke()
	}},
	{guard: guards.StalledReader, reason: "kB of memory", trigger: func(r *guardRig) {
		r.node.fill(r.t, "k", 1, 200<<10)
		largeGRPCCall(pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: []byte("k00000")}, nil)(r.readerRig)
		<-time.After(time.Second)
		required(r.api.responses.Reserve(r.t.Context(), 2*guardedBudget))(r.t)
	}},
}

var httpGuardCases = []guardCase{
	{guard: guards.RequestTimeout, name: "headers", reason: "headers", trigger: func(r *guardRig) { <-r.say("GET /version HTTP/1.1\r\n") }},
	{guard: guards.RequestTimeout, name: "headers of a later request", reason: "headers", trigger: func(r *guardRig) {
		<-r.say("GET /version HTTP/1.1\r\nHost: localhost\r\n\r\nGET /version HTTP/1.1\r\n")
	}},
	{guard: guards.RequestTimeout, name: "body", reason: "body", trigger: func(r *guardRig) {
		<-r.say("POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n{")
	}},
	{guard: guards.Host, name: "API", reason: "other", trigger: func(r *guardRig) { r.say("GET /version HTTP/1.1\r\nHost: other\r\n\r\n") }},
	{guard: guards.Host, name: "web UI", reason: "other", trigger: func(r *guardRig) { r.say("GET /ui/ HTTP/1.1\r\nHost: other\r\n\r\n") }},
	{guard: guards.Origin, name: "API", reason: "http://other", trigger: func(r *guardRig) {
		r.say("POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nOrigin: http://other\r\n\r\n")
	}},
	{guard: guards.Origin, name: "web UI", reason: "cross-origin", trigger: func(r *guardRig) {
		r.say("POST /ui/keys HTTP/1.1\r\nHost: localhost\r\nOrigin: http://other\r\n\r\n")
	}},
	{guard: guards.RequestSize, name: "gateway", reason: "request is too large", trigger: func(r *guardRig) {
		r.node.limit = 100
		r.postJSON("/v3/kv/put", largeJSON(200))
	}},
	{guard: guards.RequestSize, name: "JSON", reason: "its JSON", trigger: func(r *guardRig) { r.postJSON("/v3/kv/put", largeJSON(5<<20)) }},
	{guard: guards.RequestSize, name: "JSON stream", reason: "its JSON", trigger: func(r *guardRig) { r.postJSON("/v3/watch", largeJSON(5<<20)) }},
	{guard: guards.RequestSize, name: "web UI", reason: "too large", trigger: func(r *guardRig) { r.postJSON("/ui/login", largeJSON(100<<10)) }},
	{guard: guards.RequestSize, name: "pprof", reason: "too large", trigger: func(r *guardRig) {
		r.postJSON("/debug/pprof/symbol", largeJSON(17<<20))
	}},
	{guard: guards.RequestMemory, name: "gateway", reason: "needs", trigger: func(r *guardRig) {
		r.api.requests.Available = func(int64) int64 { return 0 }
		r.postJSON("/v3/kv/put", largeJSON(200<<10))
	}},
	{guard: guards.Concurrency, name: "gateway", reason: "too many concurrent", trigger: func(r *guardRig) {
		r.overload()
		r.postJSON("/v3/kv/put", largeJSON(3))
	}},
}

var callGuardCases = []guardCase{
	{guard: guards.Concurrency, reason: "too many concurrent", trigger: func(r *guardRig) {
		r.overload()
		_ = r.putBytes(1)
	}},
	{guard: guards.RequestSize, name: "write", reason: "request is too large", trigger: func(r *guardRig) {
		r.node.limit = 100
		_ = r.putBytes(200)
	}},
	{guard: guards.RequestSize, name: "message", reason: "larger than max", trigger: func(r *guardRig) { _ = r.putBytes(1 << 20) }},
	{guard: guards.RequestSize, name: "stream", reason: "larger than max", trigger: func(r *guardRig) {
		r.watch(&pb.WatchCreateRequest{Key: make([]byte, 1<<20)})
	}},
	{guard: guards.TxnOps, reason: "too many operations", trigger: func(r *guardRig) {
		_, _ = r.kv().Txn(r.t.Context(), &pb.TxnRequest{Compare: slices.Repeat([]*pb.Compare{{}}, 1000)})
	}},
	{guard: guards.RequestMemory, reason: "needs", trigger: func(r *guardRig) {
		r.api.requests.Available = func(int64) int64 { return 0 }
		_ = r.putBytes(200 << 10)
	}},
	{guard: guards.ResponseMemory, name: "too large", reason: "needs", trigger: func(r *guardRig) {
		r.api.responses.Available = func(int64) int64 { return 0 }
		r.list()
	}},
	{guard: guards.ResponseMemory, name: "queue full", reason: "too many are waiting", trigger: func(r *guardRig) {
		allowOneWaiter(r.api.responses)
		required(r.api.responses.Reserve(r.t.Context(), 2*guardedBudget))(r.t)
		go func() { _, _ = r.api.responses.Reserve(r.t.Context(), guardedBudget+1) }()
		synctest.Wait()
		r.list()
	}},
	{guard: guards.ResponseMemory, name: "watch", reason: "watch canceled", trigger: func(r *guardRig) {
		r.api.responses.Available = func(int64) int64 { return 0 }
		r.put("k", 200<<10)
		r.watch(&pb.WatchCreateRequest{Key: []byte("k"), StartRevision: 1})
	}},
	{guard: guards.DeleteMemory, reason: "deletes 100 keys", trigger: func(r *guardRig) {
		r.node.fill(r.t, "k", 100, 1)
		all, limit := &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}, limits.NewDeleteLimit(0)
		limit.Available = func(int64) int64 { return 0 }
		_, r.node.proposeError = limit.Admit(r.t.Context(), r.node.View, &pb.InternalRaftRequest{DeleteRange: all})
		_, _ = r.kv().DeleteRange(r.t.Context(), all)
	}},
	{guard: guards.WatchMemory, reason: "memory limit for watches", trigger: func(r *guardRig) {
		r.api.watches.WatcherMemory = 1
		r.watch(&pb.WatchCreateRequest{Key: []byte("k")})
	}},
	{guard: guards.ExpensiveReads, reason: "queue of expensive reads", trigger: func(r *guardRig) {
		defer r.occupySlot(r.t, 0)()
		r.list()
	}},
	{guard: guards.Backpressure, name: "write", reason: "too many requests", trigger: func(r *guardRig) {
		r.node.proposeError = raftnode.ErrTooManyRequests
		_ = r.putBytes(1)
	}},
	{guard: guards.Backpressure, name: "read", reason: "too many requests", trigger: func(r *guardRig) {
		r.node.readError = raftnode.ErrTooManyRequests
		r.list()
	}},
	{guard: guards.Backpressure, name: "keep-alive", reason: "too many requests", trigger: func(r *guardRig) {
		r.node.renewError = raftnode.ErrTooManyRequests
		stream := required(pb.NewLeaseClient(r.grpcConn()).LeaseKeepAlive(r.t.Context()))(r.t)
		testkit.Must(r.t, stream.Send(&pb.LeaseKeepAliveRequest{ID: 1}))
	}},
	{guard: guards.Space, name: "inside a lock", reason: "space exceeded", trigger: func(r *guardRig) {
		lease := required(pb.NewLeaseClient(r.grpcConn()).LeaseGrant(r.t.Context(), &pb.LeaseGrantRequest{TTL: 60}))(r.t)
		r.node.proposeError = raftnode.ErrNoSpace
		_, _ = v3lockpb.NewLockClient(r.grpcConn()).Lock(r.t.Context(), &v3lockpb.LockRequest{Name: []byte("l"), Lease: lease.ID})
	}},
	{guard: guards.Logins, reason: "password checks", several: true, trigger: func(r *guardRig) {
		ctx, cancel := context.WithCancel(r.t.Context())
		defer cancel()
		users := pb.NewAuthClient(r.grpcConn())
		var calls sync.WaitGroup
		for i := range 400 + runtime.GOMAXPROCS(0) {
			calls.Go(func() {
				if _, err := users.UserAdd(ctx, &pb.AuthUserAddRequest{Name: fmt.Sprint(i), Password: "secret"}); err != nil {
					cancel()
				}
			})
		}
		calls.Wait()
	}},
	{guard: guards.Snapshot, name: "no turn", reason: "already sending", trigger: func(r *guardRig) {
		r.node.exportError = raftnode.ErrTooManyExports
		_, _ = takeSnapshot(r.t, r.grpcConn(), 1)
	}},
	{guard: guards.Snapshot, name: "recalled", reason: "remapped", trigger: func(r *guardRig) {
		r.putNoise()
		pausedSnapshot(r.t, r.grpcConn())
		r.node.recalled(raftnode.ErrExportHoldsUp)
	}},
	{guard: guards.DrillToken, reason: "token", trigger: func(r *guardRig) {
		_, _ = drillpb.NewDrillClient(r.grpcConn()).GetComingChange(r.t.Context(), &drillpb.GetComingChangeRequest{})
	}},
}

// Each guard logs the client and the reason, and increases its own counter and no other.
func TestEveryGuardIsReported(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // the cleanup of a reservation would run outside its bubble
	cases := slices.Concat(connectionGuardCases, httpGuardCases, callGuardCases)
	for g := range guardCounts(t, testAPI(t, newSoloNode(t), testConfig())) {
		if !slices.ContainsFunc(cases, func(c guardCase) bool { return c.guard == g }) {
			t.Errorf("guard %s has no case", g)
		}
	}
	for _, c := range cases {
		t.Run(strings.TrimSpace(string(c.guard)+" "+c.name), func(t *testing.T) {
			if c.sockets {
				c.run(t)
			} else {
				synctest.Test(t, c.run)
			}
		})
	}
}

func (c guardCase) run(t *testing.T) {
	r := newGuardRig(t)
	c.trigger(r)
	r.log.wait(t, fmt.Sprintf(`\[WARN\].* guard=%s client=(pipe|127\.0\.0\.1:\d+) .*reason=.*%s`, c.guard, regexp.QuoteMeta(c.reason)))
	if !c.sockets {
		<-time.After(time.Second) // for a second report, and for net/http to close its connections
	}
	for g, count := range guardCounts(t, r.api) {
		if g != c.guard && count != 0 || g == c.guard && (count == 0 || count > 1 && !c.several) {
			t.Errorf("guard %s has acted %v times", g, count)
		}
	}
}

func TestRejectionNamesTheUser(t *testing.T) {
	log := newTap()
	_, e := serveUsers(t, func(c *edgeConfig) { c.logger, c.MaxTxnOps = log.logger(), 1 })
	get := clientv3.OpGet("k")
	_, _ = e.as(t, "root").Txn(testContext(t)).Then(get, get).Commit()
	log.wait(t, `guard=txn_ops client=127\.0\.0\.1:\d+ user=root method=/etcdserverpb.KV/Txn`)
}

// guardCounts returns the series of the guards' counter, which are all declared guards.
func guardCounts(t *testing.T, a *api) map[guards.Guard]float64 {
	counts := map[guards.Guard]float64{}
	for _, family := range required(a.registry.Gather())(t) {
		if family.GetName() == "quorumkv_guard_rejections_total" {
			for _, m := range family.Metric {
				counts[guards.Guard(m.Label[0].GetValue())] = m.Counter.GetValue()
			}
		}
	}
	if len(counts) == 0 {
		t.Fatal("the counter has no series")
	}
	return counts
}

// guardRig is a member with low limits.
type guardRig struct {
	*readerRig
	log *tap
}

func newGuardRig(t *testing.T) *guardRig {
	r, cfg := &guardRig{&readerRig{t: t, node: newSoloNode(t)}, newTap()}, testConfig()
	cfg.logger, cfg.registry = r.log.logger(), prometheus.NewRegistry()
	cfg.drills = newDrills(testDrillToken, cfg.registry, cfg.logger)
	t.Cleanup(cfg.drills.faults.Close)
	cfg.connections = port.Share{Clients: guardedClients, Operators: 1, Waiting: 1}
	cfg.MaxRequestBytes = guardedRequestBytes
	cfg.responseMemory, cfg.requestMemory = guardedBudget, guardedBudget
	cfg.EnableUI, cfg.HostWhitelist, cfg.CORS = true, []string{"localhost"}, []string{"http://known"}
	cfg.GRPCKeepAliveInterval, cfg.EnablePprof = time.Minute, true
	r.edge, r.listener, _ = serveInMemory(t, r.node, cfg)
	return r
}

func (r *guardRig) kv() pb.KVClient { return pb.NewKVClient(r.grpcConn()) }

func (r *guardRig) putBytes(n int) error {
	return errorOf(r.kv().Put(r.t.Context(), &pb.PutRequest{Key: []byte("k"), Value: make([]byte, n)}))
}

// list makes an expensive read with a large response.
func (r *guardRig) list() {
	r.node.fill(r.t, "k", 4, 100<<10)
	_, _ = r.kv().Range(r.t.Context(), &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})
}

func (r *guardRig) watch(c *pb.WatchCreateRequest) {
	_ = required(pb.NewWatchClient(r.grpcConn()).Watch(r.t.Context()))(r.t).Send(create(c))
}

func (r *guardRig) postJSON(path string, body io.Reader) {
	if resp, err := httpClientOf(r.t, r.listener).Post("http://localhost"+path, "application/json", body); err == nil {
		resp.Body.Close()
	}
}

// say sends text on a new connection, and discards the responses. The channel is closed when the connection has ended.
func (r *guardRig) say(text string) <-chan struct{} {
	conn, ended := required(r.listener.Dial(r.t.Context()))(r.t), make(chan struct{})
	r.t.Cleanup(func() { conn.Close() })
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, conn)
	}()
	if text != "" {
		_, _ = io.WriteString(conn, text) // a guard may close the connection first
	}
	synctest.Wait()
	return ended
}

// overload makes the concurrency limit reject the next call.
func (r *guardRig) overload() {
	limit := r.api.concurrency
	limit.Goroutines = func() int { return 10 * limit.Guaranteed() }
	for limit.Admit(r.t.Context(), pb.KV_Put_FullMethodName) == nil { // until it takes a sample
	}
}

// serveTLS adds an address that requires a client certificate. revoke makes the member reject all certificates.
func (r *guardRig) serveTLS() (address string, ca authority, revoke func()) {
	ca = newAuthority(r.t)
	files := ca.member("n1")
	revoked, revoke := context.WithCancel(context.Background())
	r.port.Certificates = revocableCertificates{revoked: revoked, config: &tls.Config{
		Certificates: []tls.Certificate{required(tls.LoadX509KeyPair(files.CertFile, files.KeyFile))(r.t)},
		ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: ca.client("").RootCAs, NextProtos: []string{"h2"},
	}}
	l := required(port.Listen("test", []url.URL{{Scheme: "https", Host: "127.0.0.1:0"}}))(r.t)[0]
	go func() { _ = r.port.Serve(l) }() // until the member stops
	go r.port.Watch(r.t.Context())
	return l.Addr().String(), ca, revoke
}

type revocableCertificates struct {
	config  *tls.Config
	revoked context.Context
}

func (c revocableCertificates) Server() *tls.Config     { return c.config }
func (c revocableCertificates) Explain(err error) error { return err }

func (c revocableCertificates) Changed() <-chan struct{} {
	if c.revoked.Err() != nil {
		return nil
	}
	return c.revoked.Done()
}

func (c revocableCertificates) Accepts(tls.ConnectionState) error {
	if c.revoked.Err() != nil {
		return errors.New("revoked")
	}
	return nil
}
