package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/joining"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

var portsTried atomic.Int64

// unusedAddress returns a port below the ephemeral range, which an outgoing connection cannot take before the member listens there.
func unusedAddress(t *testing.T) (address string) {
	t.Helper()
	const first, count = 14_000, 6_000 // package test/internal/cluster begins at 20,000
	testkit.Eventually(t, "a free port", func() bool {
		address = fmt.Sprint("127.0.0.1:", first+(int64(os.Getpid())*500+portsTried.Add(1))%count)
		l, err := net.Listen("tcp", address)
		return err == nil && l.Close() == nil
	})
	return address
}

// reachable is a configuration for a member that others find: with a port for members that it has again after a restart.
func reachable(t *testing.T, name string) Config {
	t.Helper()
	cfg := anyPort(t)
	cfg.Name = name
	cfg.ListenPeerURLs = []url.URL{{Scheme: "http", Host: unusedAddress(t)}}
	cfg.AdvertisePeerURLs = cfg.ListenPeerURLs
	cfg.InitialCluster = []InitialMember{{Name: name, PeerURLs: cfg.ListenPeerURLs}}
	return cfg
}

// A start that ended after the data directory was made, and before the cluster knew of it, is followed by one that goes on with the same
// member.
func TestInterruptedJoinGoesOn(t *testing.T) {
	first := run(t, reachable(t, "a"))
	put(t, first.client(t), "k", "v")
	cfg := reachable(t, "b")
	cfg.Join = []url.URL{{Scheme: "http", Host: first.clients[0].Addr().String()}}
	interrupted, err := Open(t.Context(), cfg, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	id, directory := interrupted.memberID, interrupted.raft.Incarnation()
	if err := interrupted.Close(); err != nil {
		t.Fatal(err)
	}
	again := run(t, cfg)
	if again.memberID != id || again.raft.Incarnation() != directory {
		t.Errorf("member %x with directory %x, was %x with %x", again.memberID, again.raft.Incarnation(), id, directory)
	}
	got, err := again.client(t).Get(testContext(t), "k", clientv3.WithSerializable())
	if err != nil || len(got.Kvs) != 1 {
		t.Errorf("the new member has %v, %v", got, err)
	}
	if members := again.member.View().Members; len(members) != 2 {
		t.Errorf("members: %v", members)
	}
}

// A newcomer looks at its directory before anybody hears of it: to take the place of a member whose data is there would lose it.
func TestJoinWithAUsedDirectory(t *testing.T) {
	for name, want := range map[string]error{"member/wal/0-0.wal": datadir.ErrLayout, "hardstate": raftnode.ErrIdentityMissing} {
		cfg := reachable(t, "b")
		cfg.Join, cfg.Replace = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}, true // nobody is there
		if err := os.MkdirAll(filepath.Join(cfg.DataDir, name), 0o700); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(t.Context(), cfg, hclog.NewNullLogger()); !errors.Is(err, want) {
			t.Errorf("with %s: %v, want %v", name, err, want)
		}
	}
}

// A newcomer waits for its cluster, until somebody stops it.
func TestJoinIsStopped(t *testing.T) {
	cfg := reachable(t, "b")
	cfg.Join = []url.URL{reachable(t, "a").ListenPeerURLs[0]} // nobody is there
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(100*time.Millisecond, cancel)
	if _, err := Open(ctx, cfg, hclog.NewNullLogger()); !errors.Is(err, context.Canceled) {
		t.Errorf("stopped: %v", err)
	}
	if files, err := os.ReadDir(cfg.DataDir); err != nil || len(files) > 0 {
		t.Errorf("it left %v, %v", files, err)
	}
}

func TestJoinFlags(t *testing.T) {
	for _, c := range []struct {
		change func(*Config)
		says   string
	}{
		{func(c *Config) { c.Observer = true }, "observer applies only when joining"},
		{func(c *Config) { c.Replace = true }, "replace applies only when joining"},
		{func(c *Config) { c.Join = c.ListenPeerURLs }, "is this member's own URL"},
		{func(c *Config) { c.InitialClusterState = ClusterStateExisting }, "--initial-cluster must list at least one other member"},
	} {
		cfg := reachable(t, "a")
		c.change(&cfg)
		_, err := Open(t.Context(), cfg, hclog.NewNullLogger())
		if _, wrong := errors.AsType[*SettingError](err); !wrong || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%v, want %q", err, c.says)
		}
	}
}

// reception returns one on a node alone, whose member has started.
func reception(t *testing.T) (*joining.Reception, *soloNode) {
	t.Helper()
	n := newSoloNode(t, apply.Member{ID: testMember, Name: "a", PeerURLs: []string{"http://a:1"}})
	return &joining.Reception{
		ClusterID: testCluster, Node: n, Logger: hclog.NewNullLogger(),
		Leads: func() bool { return true }, Connected: func(uint64) bool { return false },
		Reached: func(members []apply.Member) []apply.Member { return members },
	}, n
}

// To join twice is to join once, and a member has one directory for good.
func TestReceptionJoin(t *testing.T) {
	r, n := reception(t)
	ask := func(q *peerpb.JoinRequest, directory byte) error {
		q.Cluster, q.Incarnation = testCluster, slices.Repeat([]byte{directory}, 16)
		return r.Join(t.Context(), q)
	}
	spare := func() *peerpb.JoinRequest {
		return &peerpb.JoinRequest{Member: 7, PeerUrls: []string{"http://b:1"}, Aim: peerpb.JoinRequest_SPARE}
	}
	if err := ask(&peerpb.JoinRequest{Member: 7}, 1); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a member that nobody has added: %v", err)
	}
	for range 2 {
		if err := ask(spare(), 1); err != nil {
			t.Fatal(err)
		}
	}
	if seat, ok := n.View().Roster.Seat(7); !ok || seat.Aim != apply.AimSpare || len(n.View().Members) != 2 {
		t.Errorf("seat %+v, %v", seat, n.View().Members)
	}
	for what, q := range map[string]*peerpb.JoinRequest{
		"another directory": spare(),
		"a URL that is taken": {
			Member: 8, PeerUrls: []string{"http://b:1"}, Aim: peerpb.JoinRequest_SPARE,
		},
	} {
		if err := ask(q, 2); status.Code(err) != codes.FailedPrecondition {
			t.Errorf("%s: %v", what, err)
		}
	}

	added := &apply.Change{Kind: apply.AddMember, Member: 9, PeerURLs: []string{"http://c:1"}}
	if err := n.ProposeOwn(t.Context(), added.Request()); err != nil {
		t.Fatal(err)
	}
	if err := ask(&peerpb.JoinRequest{Member: 9}, 3); err != nil {
		t.Fatal(err)
	}
	if seat, _ := n.View().Roster.Seat(9); seat.Incarnation != [16]byte(slices.Repeat([]byte{3}, 16)) || seat.Aim != apply.AimVoter {
		t.Errorf("after the claim: %+v", seat)
	}
	if err := n.ProposeOwn(t.Context(), (&apply.Change{Kind: apply.RemoveMember, Member: 7}).Request()); err != nil {
		t.Fatal(err)
	}
	if err := ask(spare(), 1); err == nil || !strings.Contains(err.Error(), "member was removed") {
		t.Errorf("after its removal: %v", err)
	}
	q := spare()
	q.Cluster, q.Incarnation = 1, make([]byte, 16)
	if err := r.Join(t.Context(), q); status.Code(err) != codes.InvalidArgument {
		t.Errorf("without a directory: %v", err)
	}
}

// A member is replaced only if it is gone, and by the leader, who would know.
func TestReceptionReplace(t *testing.T) {
	r, n := reception(t)
	old := &apply.Change{
		Kind: apply.AddMember, Member: 7, PeerURLs: []string{"http://b:1"}, Incarnation: [16]byte{1},
	}
	if err := n.ProposeOwn(t.Context(), old.Request()); err != nil {
		t.Fatal(err)
	}
	q := &peerpb.IntroduceRequest{PeerUrls: []string{"http://b:1"}}
	known, err := r.Introduce(t.Context(), q)
	if err != nil || len(known.GetMembers()) != 2 || !known.GetMembers()[0].GetClaimed() || !known.GetMembers()[1].GetClaimed() {
		t.Fatalf("known: %v, %v", known, err)
	}
	q.Replace = true
	r.Leads = func() bool { return false }
	if _, err := r.Introduce(t.Context(), q); status.Code(err) != codes.Aborted {
		t.Errorf("by a follower: %v", err)
	}
	r.Leads, r.Connected = func() bool { return true }, func(id uint64) bool { return id == 7 }
	if _, err := r.Introduce(t.Context(), q); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "is still running") {
		t.Errorf("one that is alive: %v", err)
	}
	r.Connected = func(uint64) bool { return false }
	for range 2 { // the second time there is nobody to replace
		if known, err = r.Introduce(t.Context(), q); err != nil || len(known.GetMembers()) != 1 || !n.View().Roster.WasRemoved(7) {
			t.Errorf("one that is gone: %v, %v", known, err)
		}
	}
}

// A member agrees to a founder only of its own cluster, and only before that has begun.
func TestReceptionFound(t *testing.T) {
	r, n := reception(t)
	for _, c := range []struct {
		unused  bool
		met     uint64
		cluster uint64
		want    codes.Code
	}{
		{true, 0, testCluster, codes.OK}, {true, 0, testCluster + 1, codes.Unavailable},
		{false, 0, testCluster, codes.FailedPrecondition}, {false, 0, testCluster + 1, codes.FailedPrecondition},
		{true, 7, testCluster, codes.FailedPrecondition}, // it was here, and has lost its data
	} {
		n.unused, n.met = c.unused, c.met
		if err := r.Found(t.Context(), &peerpb.FoundRequest{Cluster: c.cluster, Member: 7}); status.Code(err) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// A member that has told nobody its name, and was here all the same, has a data directory: another one is no substitute, and replaces it.
func TestReceptionOfOneThatWasHere(t *testing.T) {
	r, n := reception(t)
	added := &apply.Change{Kind: apply.AddMember, Member: 7, PeerURLs: []string{"http://b:1"}}
	if err := n.ProposeOwn(t.Context(), added.Request()); err != nil {
		t.Fatal(err)
	}
	q := &peerpb.IntroduceRequest{PeerUrls: added.PeerURLs}
	for _, met := range []uint64{0, 7} {
		n.met = met
		known, err := r.Introduce(t.Context(), q)
		if err != nil || len(known.GetMembers()) != 2 || known.GetMembers()[1].GetClaimed() != (met == 7) {
			t.Errorf("met %d: %v, %v", met, known, err)
		}
	}
	q.Replace = true
	if _, err := r.Introduce(t.Context(), q); err != nil || !n.View().Roster.WasRemoved(7) {
		t.Errorf("it stays: %v", err)
	}
}

// founders are configurations that are the same but for names and addresses.
func founders(t *testing.T, count int) []Config {
	t.Helper()
	var all []Config
	var list []InitialMember
	for i := range count {
		cfg := reachable(t, string(rune('a'+i)))
		cfg.InitialClusterState, cfg.Replace = ClusterStateAuto, true
		list = append(list, cfg.InitialCluster...)
		all = append(all, cfg)
	}
	for i := range all {
		all[i].InitialCluster = list
	}
	return all
}

// runAll starts members at the same time, as founders wait for each other.
func runAll(t *testing.T, configs []Config) []*running {
	t.Helper()
	type opening struct {
		s   *Server
		err error
	}
	opened := make(chan opening, len(configs))
	for _, cfg := range configs {
		go func() {
			s, err := Open(t.Context(), cfg, hclog.NewNullLogger())
			opened <- opening{s, err}
		}()
	}
	var all []*running
	for range configs {
		o := <-opened
		if o.err != nil {
			t.Fatal(o.err)
		}
		all = append(all, runOpened(t, o.s))
	}
	for _, r := range all {
		r.ready(t)
	}
	return all
}

// One founder has made its data, and ended, before the others came: they found the same cluster.
func TestFoundersOneAfterTheOther(t *testing.T) {
	configs := founders(t, 3)
	first := configs[0]
	first.InitialClusterState, first.Replace = ClusterStateNew, false // it waits for nobody
	if err := start(t, first, hclog.NewNullLogger()).stop(); err != nil {
		t.Fatal(err)
	}
	for _, r := range runAll(t, configs) {
		want := r.cfg.startFlags().Initial().ID
		if members := r.member.View().Members; r.memberID != want || len(members) != 3 {
			t.Errorf("%s is %x among %v, want %x", r.cfg.Name, r.memberID, members, want)
		}
	}
}

// A founder that comes when the cluster has begun joins it, in the place that is kept for it. If it loses its data it gets another.
func TestFounderComesLate(t *testing.T) {
	configs := founders(t, 3)
	for i := range 2 {
		configs[i].InitialClusterState, configs[i].Replace = ClusterStateNew, false
	}
	runAll(t, configs[:2])
	late := run(t, configs[2])
	if members := late.member.View().Members; late.joins == nil || len(members) != 3 || late.memberID != configs[2].startFlags().Initial().ID {
		t.Errorf("member %x among %v", late.memberID, members)
	}
	if err := errors.Join(late.stop(), os.RemoveAll(late.cfg.DataDir)); err != nil {
		t.Fatal(err)
	}
	again := run(t, configs[2])
	if members := again.member.View().Members; len(members) != 3 || again.memberID == late.memberID {
		t.Errorf("member %x among %v, was %x", again.memberID, members, late.memberID)
	}
}

// While authentication is on, root adds members. A newcomer waits for that without a data directory, which would be another member's.
func TestReceptionWithUsers(t *testing.T) {
	r, n := reception(t)
	n.raiseLevel(t)
	added := &apply.Change{Kind: apply.AddMember, Member: 7, PeerURLs: []string{"http://b:1"}}
	if err := n.ProposeOwn(t.Context(), added.Request()); err != nil {
		t.Fatal(err)
	}
	for _, change := range []*pb.InternalRaftRequest{
		{AuthUserAdd: &pb.AuthUserAddRequest{Name: "root", Options: &authpb.UserAddOptions{NoPassword: true}}},
		{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: "root"}},
		{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}},
		{AuthEnable: &pb.AuthEnableRequest{}},
	} {
		if _, err := n.Propose(t.Context(), change); err != nil {
			t.Fatal(err)
		}
	}
	if known, err := r.Introduce(t.Context(), &peerpb.IntroduceRequest{PeerUrls: added.PeerURLs}); err != nil || len(known.GetMembers()) != 2 {
		t.Errorf("one that root has added: %v, %v", known, err)
	}
	_, err := r.Introduce(t.Context(), &peerpb.IntroduceRequest{PeerUrls: []string{"http://c:1"}})
	if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "--peer-urls=http://c:1") {
		t.Errorf("one that nobody has added: %v", err)
	}
}
