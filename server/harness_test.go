package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/raftnode/leases"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/watchstream"
	"github.com/quorumkv/quorumkv/server/token"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/watch"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	testCluster  = 0xc1
	testMember   = 0x1
	testElection = 50 * time.Millisecond
	testTerm     = 7
)

// soloNode is a node without raft: a real state machine that applies each write as it comes.
type soloNode struct {
	limit int

	mu      sync.Mutex // held while a write is applied, and for everything that runs on a node's loop
	watches *watch.Hub
	db      *backend.DB
	machine *apply.Machine
	index   uint64
	counter uint64

	view   atomic.Pointer[apply.View]
	status atomic.Pointer[raftnode.Status]

	// What a test wants to go wrong; set before use.
	proposeError, readError error
	proposed                func(request []byte) // what goes to the log
	renewError              error
	transfer                func(target uint64) error  // TransferLeadership
	beforeRead              func(context.Context)      // runs in Read
	oldView                 *apply.View                // what Read returns, instead of the newest
	oldViewOnce             atomic.Pointer[apply.View] // what the next call of View returns
	behind                  atomic.Pointer[apply.View] // what View returns until the next Read: this member lags
	reads                   atomic.Int64               // calls of Read
	exportError             error
	defragmentError         error
	unused                  bool
	met                     uint64          // whose data directory has spoken here
	recalled                func(why error) // of the last Export
	usersChange             chan struct{}   // guarded by mu
	late                    atomic.Int64    // nanoseconds by which the clock of tokens is ahead
	givenBack               chan error      // what its client met
}

func newSoloNode(t testing.TB, members ...apply.Member) *soloNode {
	t.Helper()
	if members == nil {
		members = []apply.Member{{ID: testMember, PeerURLs: []string{"http://a:2380"}}}
	}
	db, err := backend.Create(memfs.New(1, t.TempDir()), "state", backend.Options{NoSync: true},
		apply.InitialBatch(testCluster, members))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	machine, err := apply.Open(db, testCluster, mvcc.Recent{Rows: -1, Bytes: -1})
	if err != nil {
		t.Fatal(err)
	}
	n := &soloNode{limit: defaultRequestBytes, db: db, machine: machine, usersChange: make(chan struct{})}
	n.watches = watch.NewHub(func() time.Duration { return time.Hour }, func(d time.Duration, f func()) func() {
		t := time.AfterFunc(d, func() {
			n.mu.Lock()
			defer n.mu.Unlock()
			f()
		})
		return func() { t.Stop() }
	})
	n.watches.Advance(machine.View().KV)
	n.index, _ = machine.Applied()
	n.view.Store(machine.View())
	n.status.Store(&raftnode.Status{
		MemberID: testMember, Leader: testMember, Role: raft.StateLeader, Term: testTerm, Commit: n.index, Applied: n.index,
		Ready: true, FileBytes: 65536, FileBytesInUse: 32768,
	})
	return n
}

// change edits the status.
func (n *soloNode) change(f func(*raftnode.Status)) {
	s := *n.status.Load()
	f(&s)
	n.status.Store(&s)
}

func (n *soloNode) Propose(_ context.Context, r *pb.InternalRaftRequest) (apply.Response, error) {
	if n.proposeError != nil {
		return apply.Response{}, n.proposeError
	}
	request, err := proto.Marshal(r)
	if err != nil {
		return apply.Response{}, err
	}
	if len(request) > n.limit {
		return apply.Response{}, raftnode.ErrTooLarge
	}
	if n.proposed != nil {
		n.proposed(request)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	out, err := n.apply(raftpb.EntryNormal, apply.EncodeBatch([]apply.Command{n.command(request)}))
	if err != nil {
		return apply.Response{}, err
	}
	if r.GetCompaction().GetPhysical() {
		for !n.machine.CompactStep() {
		}
		err = n.machine.Flush()
	}
	if err != nil {
		return apply.Response{}, err
	}
	return out.Results[0].Response, out.Results[0].Err
}

func (n *soloNode) command(request []byte) apply.Command {
	n.counter++
	return apply.Command{ID: apply.RequestID{Member: testMember, Epoch: 1, Counter: n.counter}, Request: request}
}

// apply applies one more entry. The caller holds n.mu.
func (n *soloNode) apply(kind raftpb.EntryType, data []byte) (apply.Outcome, error) {
	n.index++
	entry := &raftpb.Entry{Index: new(n.index), Term: new(uint64(testTerm)), Type: &kind, Data: data}
	out, err := n.machine.Apply([]*raftpb.Entry{entry}, apply.RequestID{Member: testMember, Epoch: 1})
	if err != nil {
		return out, err
	}
	if out.View.Auth != n.view.Swap(out.View).Auth {
		close(n.usersChange)
		n.usersChange = make(chan struct{})
	}
	n.watches.Advance(out.View.KV)
	n.change(func(s *raftnode.Status) { s.Commit, s.Applied = n.index, n.index })
	return out, nil
}

func (n *soloNode) ProposeOwn(_ context.Context, request []byte) error {
	if n.proposeError != nil {
		return n.proposeError
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, err := n.apply(raftpb.EntryNormal, apply.LevelEntry(apply.MaxLevel, nil)); err != nil {
		return err
	}
	c, ok := apply.DecodeChange(request)
	if !ok {
		out, err := n.apply(raftpb.EntryNormal, apply.EncodeBatch([]apply.Command{n.command(request)}))
		return errors.Join(err, out.Results[0].Err)
	}
	if err := n.view.Load().Admits(c); err != nil {
		return err
	}
	for _, change := range []*raftpb.ConfChange{apply.ConfChange(n.command(request)), apply.SettlingChange()} {
		data, err := proto.Marshal(change)
		if err != nil {
			return err
		}
		if _, err := n.apply(raftpb.EntryConfChange, data); err != nil {
			return err
		}
	}
	return nil
}

func (n *soloNode) Unused(context.Context) (bool, error) { return n.unused, nil }

func (n *soloNode) Met(_ context.Context, member uint64) (bool, error) { return member == n.met, nil }

func (n *soloNode) Read(ctx context.Context) (*apply.View, error) {
	n.reads.Add(1)
	n.behind.Store(nil)
	if n.beforeRead != nil {
		n.beforeRead(ctx)
	}
	if n.readError != nil {
		return nil, n.readError
	}
	if n.oldView != nil {
		return n.oldView, nil
	}
	return n.view.Load(), ctx.Err()
}

// raiseLevel lets the state have everything that this build knows.
func (n *soloNode) raiseLevel(t testing.TB) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, err := n.apply(raftpb.EntryNormal, apply.LevelEntry(apply.MaxLevel, nil)); err != nil {
		t.Fatal(err)
	}
}

func (n *soloNode) UsersChange() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.usersChange
}

func (n *soloNode) Watch(ctx context.Context) (*watchstream.Feed, error) {
	post := func(f func()) {
		n.mu.Lock()
		defer n.mu.Unlock()
		f()
	}
	return watchstream.OpenFeed(ctx, post, nil, func(give func(*watch.Work)) (*watch.Stream, error) { return n.watches.Open(give), nil })
}

// The node has no clock: what remains of a lease is always its whole time to live.

func (n *soloNode) RenewLease(id int64, _ bool, done func(ttl int64, err error)) {
	if n.renewError != nil {
		done(0, n.renewError)
		return
	}
	s, found, _ := n.QueryLease(context.Background(), id)
	if !found {
		s.Granted = leases.NoLease
	}
	done(s.Granted, nil)
}

func (n *soloNode) QueryLease(_ context.Context, id int64) (raftnode.LeaseStatus, bool, error) {
	n.behind.Store(nil) // a query includes a linearizable read
	list, err := n.Leases(context.Background())
	for _, s := range list {
		if s.ID == id {
			s.View = n.View()
			return s, true, n.readError
		}
	}
	return raftnode.LeaseStatus{}, false, errors.Join(err, n.readError)
}

func (n *soloNode) ReadAuth(ctx context.Context) (*auth.State, error) {
	v, err := n.Read(ctx)
	if err != nil {
		return nil, err
	}
	return v.Auth, nil
}

func (n *soloNode) Export(_ context.Context, recalled func(why error)) (*lentState, error) {
	n.behind.Store(nil) // an export begins with a linearizable read
	if n.exportError != nil {
		return nil, n.exportError
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	f, err := n.machine.Seal()
	if err == nil {
		err = n.machine.Flushed(f, f.Commit())
	}
	if err != nil {
		return nil, err
	}
	state, err := f.Export()
	back := make(chan error, 1)
	n.recalled, n.givenBack = recalled, back
	return &lentState{state, nil, func(err error) { back <- err }}, err
}

func (n *soloNode) TransferLeadership(_ context.Context, target uint64) error {
	return n.transfer(target)
}

func (n *soloNode) Leases(context.Context) ([]raftnode.LeaseStatus, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var list []raftnode.LeaseStatus
	for _, l := range n.machine.Leases() {
		list = append(list, raftnode.LeaseStatus{ID: l.ID, Granted: l.TTL, Remaining: time.Duration(l.TTL) * time.Second})
	}
	return list, nil
}

// flush writes everything to the state file.
func (n *soloNode) flush(t testing.TB) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.machine.Flush(); err != nil {
		t.Fatal(err)
	}
	n.view.Store(n.machine.View())
	n.watches.Advance(n.machine.View().KV)
}

func (n *soloNode) View() *apply.View {
	if v := n.oldViewOnce.Swap(nil); v != nil {
		return v
	}
	if v := n.behind.Load(); v != nil {
		return v
	}
	return n.view.Load()
}

func (n *soloNode) Users() *auth.State {
	if v := n.View(); v != nil {
		return v.Auth
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.machine.View().Auth
}

func (n *soloNode) Status() raftnode.Status { return *n.status.Load() }

func (n *soloNode) Damaged(error) {}

func (n *soloNode) Defragment(context.Context) error { return n.defragmentError }

// edge is a client port in front of a node, on loopback.
type edge struct {
	api  *api
	port *clientPort
	addr string
	stop func()
}

// edgeConfig describes a member to testAPI and serve.
type edgeConfig struct {
	Config
	components
	logger hclog.Logger
}

func testConfig() edgeConfig {
	c := edgeConfig{Config: DefaultConfig(), logger: hclog.NewNullLogger()}
	c.clusterID, c.memberID, c.surroundings, c.monitor = testCluster, testMember, noPeers{}, new(monitor)
	c.tokens = noTokens{}
	c.HeartbeatInterval, c.ElectionTimeout = testElection/5, testElection
	c.EnableUI, c.RedirectClients = false, false
	return c
}

func (c edgeConfig) newAPI(n node) *api {
	c.registry = cmp.Or(c.registry, prometheus.NewRegistry())
	c.quota = limits.NewQuota(c.QuotaBackendBytes, int64(c.MaxRequestBytes), c.logger)
	return newAPI(n, &c.Config, c.components, c.logger)
}

// noTokens is for tests without users.
type noTokens struct{ token.Tokens }

func (noTokens) Problems() []string { return nil }

// noPeers is the surroundings of a soloNode.
type noPeers struct{}

func (noPeers) members() []apply.Member                                 { return nil }
func (noPeers) withEffectiveURLs(members []apply.Member) []apply.Member { return members }
func (noPeers) connected(uint64) bool                                   { return false }
func (noPeers) reachesQuorum() bool                                     { return true }
func (noPeers) oldPeers() []string                                      { return nil }
func (noPeers) redial(uint64) error                                     { return nil }
func (noPeers) pingPadded(uint64) error                                 { return nil }
func (noPeers) disk() (free, size uint64)                               { return 0, 0 }

func (noPeers) askAccount(context.Context, uint64, *peerpb.TellRequest) (*peerpb.Account, error) {
	return nil, errors.New("there are no peers")
}

// testAPI makes the services for a test that calls them itself; serve is for those that come from outside.
func testAPI(t testing.TB, n node, cfg edgeConfig) *api {
	a := cfg.newAPI(n)
	t.Cleanup(a.self.close)
	return a
}

// serve starts an edge. It is stopped, and waited for, when the test ends.
func serve(t testing.TB, n node, cfg edgeConfig, register ...func(*grpc.Server)) *edge {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serveOn(t, l, n, cfg, register...)
}

// serveOn is serve with the caller's listener.
func serveOn(t testing.TB, l net.Listener, n node, cfg edgeConfig, register ...func(*grpc.Server)) *edge {
	a := cfg.newAPI(n)
	g := newGRPCServer(a, register...)
	e := &edge{api: a, port: newClientPort(a, g, newHTTPServer(a)), addr: l.Addr().String()}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { a.gate.Run(ctx) })
	wg.Go(func() { a.grpcHealth.Run(ctx) })
	wg.Go(func() { a.watches.Run(ctx) })
	wg.Go(func() {
		if err := e.port.ServeSelf(); err != nil {
			t.Errorf("serve the member itself: %v", err)
		}
	})
	wg.Go(func() {
		if err := e.port.Serve(l); err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	e.stop = sync.OnceFunc(func() {
		cancel()
		expired, cancel := context.WithCancel(context.Background())
		cancel()
		e.port.Shutdown(expired)
		wg.Wait()
	})
	t.Cleanup(e.stop)
	return e
}

// dial returns a plain gRPC connection.
func (e *edge) dial(t testing.TB, options ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(e.addr, append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// client returns etcd's own client.
func (e *edge) client(t testing.TB) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{e.addr}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// testContext bounds a test that would otherwise hang.
func testContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Timeout)
	t.Cleanup(cancel)
	return ctx
}

func putOp(r *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
}

func rangeOp(r *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
}

// reached is a closed channel.
var reached = closedIf(true)

func (n *soloNode) Replayed() <-chan struct{} { return reached }
func (n *soloNode) CaughtUp() <-chan struct{} { return reached }
