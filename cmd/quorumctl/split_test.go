package main

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
)

// stubMember is a member whose view of its cluster a test sets.
type stubMember struct {
	pb.UnimplementedKVServer
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer

	cluster, id uint64
	name, url   string
	noQuorum    bool // linearizable requests fail

	mu           sync.Mutex
	members      []*stubMember
	leader, term uint64
	elected      uint64 // if not 0: the leader of the next term, of which the member learns after its first Status response
	removed      []uint64
}

// startStubs starts the members, each of which lists all of them.
func startStubs(t *testing.T, members ...*stubMember) {
	var listeners []net.Listener
	for _, m := range members {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners, m.url, m.members = append(listeners, l), "http://"+l.Addr().String(), members
	}
	for i, m := range members {
		server := grpc.NewServer()
		pb.RegisterKVServer(server, m)
		pb.RegisterClusterServer(server, m)
		pb.RegisterMaintenanceServer(server, m)
		go server.Serve(listeners[i])
		t.Cleanup(server.Stop)
	}
}

func (m *stubMember) list(members ...*stubMember) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.members = members
}

func (m *stubMember) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: m.cluster, MemberId: m.id}
}

func (m *stubMember) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	if m.noQuorum {
		return nil, context.DeadlineExceeded
	}
	return &pb.RangeResponse{Header: m.header()}, nil
}

func (m *stubMember) Alarm(context.Context, *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	return &pb.AlarmResponse{Header: m.header()}, nil
}

func (m *stubMember) HashKV(context.Context, *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	return &pb.HashKVResponse{Header: m.header()}, nil
}

func (m *stubMember) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := &pb.StatusResponse{Header: m.header(), Leader: m.leader, RaftTerm: m.term}
	if m.elected != 0 {
		m.leader, m.term, m.elected = m.elected, m.term+1, 0
	}
	return r, nil
}

func (m *stubMember) MemberList(_ context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if r.Linearizable && m.noQuorum {
		return nil, context.DeadlineExceeded
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	list := &pb.MemberListResponse{Header: m.header()}
	for _, o := range m.members {
		list.Members = append(list.Members, &pb.Member{ID: o.id, Name: o.name, ClientURLs: []string{o.url}})
	}
	return list, nil
}

func (m *stubMember) MemberRemove(_ context.Context, r *pb.MemberRemoveRequest) (*pb.MemberRemoveResponse, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !slices.ContainsFunc(m.members, func(o *stubMember) bool { return o.id == r.ID }) {
		return nil, rpctypes.ErrGRPCMemberNotFound
	}
	m.removed = append(m.removed, r.ID)
	return &pb.MemberRemoveResponse{Header: m.header()}, nil
}

func runOn(endpoints []*stubMember, args ...string) (stdout, stderr string, code int) {
	var urls []string
	for _, m := range endpoints {
		urls = append(urls, m.url)
	}
	var out, errs bytes.Buffer
	code = newApp(strings.NewReader(""), &out, &errs, nil).run(append(args, "--endpoints", strings.Join(urls, ",")))
	return out.String(), errs.String(), code
}

// blamed runs `endpoint health` or `endpoint status`, and returns the IDs of the members whose rows report a split cluster.
func blamed(t *testing.T, command string, members []*stubMember) (ids []uint64, stderr string, code int) {
	stdout, stderr, code := runOn(members, "endpoint", command, "-w", "json")
	var rows []struct {
		Endpoint, Error string
		Health          bool
		Status          struct{ Errors []string }
	}
	if err := json.Unmarshal([]byte(stdout), &rows); err != nil || len(rows) != len(members) {
		t.Fatalf("%v: want %d rows in %s", err, len(members), stdout)
	}
	for i, r := range rows {
		if !r.Health && strings.Contains(r.Error+strings.Join(r.Status.Errors, ""), "split cluster") {
			ids = append(ids, members[i].id)
		}
	}
	return ids, stderr, code
}

func TestSplitClusterIsAnError(t *testing.T) {
	t.Parallel()
	member := func(cluster, id, leader, term uint64) *stubMember {
		return &stubMember{cluster: cluster, id: id, leader: leader, term: term}
	}
	cutOff := func(m *stubMember) *stubMember { m.noQuorum = true; return m }
	learns := func(m *stubMember, leader uint64) *stubMember { m.elected = leader; return m }
	for _, command := range []string{"health", "status"} {
		for _, c := range []struct {
			name    string
			members []*stubMember
			want    string // in the error; empty if the members are one cluster
			blamed  []uint64
		}{
			{"wiped first member", []*stubMember{member(7, 1, 1, 2), member(7, 2, 2, 3), member(7, 3, 2, 3)}, "2 leaders", []uint64{1}},
			{"two leaders in one term", []*stubMember{member(7, 1, 1, 2), member(7, 2, 2, 2)}, "2 leaders", []uint64{1, 2}},
			{"only a follower of the other leader", []*stubMember{member(7, 1, 1, 9), member(7, 3, 2, 3)}, "2 leaders", []uint64{1, 3}},
			{"member restored alone", []*stubMember{member(7, 1, 1, 2), member(7, 2, 1, 2), member(8, 3, 3, 2)}, "2 cluster IDs", []uint64{3}},
			{"added member that bootstrapped", []*stubMember{member(7, 1, 1, 2), member(7, 2, 1, 2), cutOff(member(8, 4, 0, 1))}, "2 cluster IDs", []uint64{4}},
			{"old member after a recovery", []*stubMember{cutOff(member(7, 2, 0, 3)), member(8, 1, 1, 2)}, "2 cluster IDs", []uint64{2}},
			{"two old members of five", []*stubMember{cutOff(member(7, 2, 0, 3)), cutOff(member(7, 3, 0, 3)), member(8, 1, 1, 2)}, "2 cluster IDs", []uint64{2, 3}},
			{"no leader on either side", []*stubMember{cutOff(member(7, 2, 0, 3)), cutOff(member(8, 1, 0, 2))}, "2 cluster IDs", []uint64{2, 1}},
			{"healthy", []*stubMember{member(7, 1, 1, 2), member(7, 2, 1, 2)}, "", nil},
			{"election between the responses", []*stubMember{learns(member(7, 1, 1, 2), 2), member(7, 2, 2, 3)}, "", nil},
			{"two more elections", []*stubMember{learns(member(7, 1, 1, 2), 2), learns(member(7, 2, 2, 3), 3)}, "", nil},
			{"deposed leader", []*stubMember{cutOff(member(7, 1, 1, 2)), member(7, 2, 2, 3), member(7, 3, 2, 3)}, "", nil},
			{"candidate", []*stubMember{cutOff(member(7, 1, 0, 9)), member(7, 2, 2, 3)}, "", nil},
		} {
			t.Run(command+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				startStubs(t, c.members...)
				ids, stderr, code := blamed(t, command, c.members)
				wantCode := 0
				if c.want != "" || command == "health" && c.members[0].noQuorum {
					wantCode = 1
				}
				reported := strings.Contains(stderr, "Error: split cluster: the endpoints report "+c.want)
				if code != wantCode || reported != (c.want != "") || !slices.Equal(ids, c.blamed) {
					t.Errorf("exit code %d, blamed %d; want %d, %d and %q in:\n%s", code, ids, wantCode, c.blamed, c.want, stderr)
				}
			})
		}
	}
}

// With --cluster, the member list comes from any one endpoint, and each side of a split may list only itself.
func TestSplitClusterIsFoundWhicheverSideListsTheMembers(t *testing.T) {
	for _, otherCluster := range []uint64{7, 8} {
		members := []*stubMember{{cluster: otherCluster, id: 1, leader: 1, term: 2}, {cluster: 7, id: 2, leader: 2, term: 3}}
		startStubs(t, members...)
		for _, m := range members {
			m.list(m)
		}
		for _, command := range []string{"health", "status"} {
			if _, stderr, code := runOn(members, "endpoint", command, "--cluster"); code != 1 || !strings.Contains(stderr, "split cluster") {
				t.Errorf("endpoint %s --cluster: exit code %d:\n%s", command, code, stderr)
			}
		}
	}
}

func TestDeadEndpointThatIsNoMemberIsIgnored(t *testing.T) {
	m := &stubMember{cluster: 7, id: 1, leader: 1, term: 2}
	startStubs(t, m)
	for _, command := range []string{"health", "status"} {
		if _, stderr, code := runOn([]*stubMember{m, {url: fakeserver.DeadAddress(t)}}, "endpoint", command, "--cluster"); code != 0 {
			t.Errorf("endpoint %s --cluster: exit code %d:\n%s", command, code, stderr)
		}
	}
}

func TestClusterFlagWithoutQuorum(t *testing.T) {
	t.Parallel()
	members := []*stubMember{{cluster: 7, id: 1, noQuorum: true}, {cluster: 7, id: 2, noQuorum: true}}
	startStubs(t, members...)
	for command, wantCode := range map[string]int{"status": 0, "hashkv": 0, "health": 1} {
		stdout, stderr, code := runOn(members[:1], "endpoint", command, "--cluster", "-w", "json")
		if code != wantCode || !strings.Contains(stdout, members[1].url) || !strings.Contains(stderr, "may be stale") {
			t.Errorf("endpoint %s --cluster: exit code %d:\n%s%s", command, code, stdout, stderr)
		}
	}
	members[0].list() // it has never published its client URLs
	if stdout, stderr, _ := runOn(members[:1], "endpoint", "status", "--cluster"); !strings.Contains(stdout, members[0].url) {
		t.Errorf("the endpoint itself is missing:\n%s%s", stdout, stderr)
	}
}

func TestMemberNames(t *testing.T) {
	for _, c := range []struct {
		arg     string
		removed []uint64
		code    int
	}{
		{"db1", []uint64{1}, 0}, // also a hexadecimal number, but no member's ID
		{"a", []uint64{0xa}, 0}, // one member's ID and another member's name
		{"twin", nil, 128},
		{"db2", nil, 1},
	} {
		members := []*stubMember{{id: 1, name: "db1"}, {id: 2, name: "a"}, {id: 0xa, name: "twin"}, {id: 4, name: "twin"}}
		startStubs(t, members...)
		_, stderr, code := runOn(members[:1], "member", "remove", c.arg)
		members[0].mu.Lock()
		if code != c.code || !slices.Equal(members[0].removed, c.removed) {
			t.Errorf("member remove %s: exit code %d, removed %x; want %d, %x:\n%s", c.arg, code, members[0].removed, c.code, c.removed, stderr)
		}
		members[0].mu.Unlock()
	}
}

func TestClusterFlagNamesSkippedMembers(t *testing.T) {
	alive := &stubMember{cluster: 7, id: 1, name: "alive", leader: 1, term: 2}
	startStubs(t, alive)
	alive.list(alive, &stubMember{id: 2, name: "dead", url: alive.url})
	for _, command := range []string{"health", "status", "hashkv"} {
		_, stderr, code := runOn([]*stubMember{alive}, "endpoint", command, "--cluster")
		if code != 1 || !strings.Contains(stderr, `"dead" (2) was skipped`) || strings.Contains(stderr, "alive") {
			t.Errorf("endpoint %s --cluster: exit code %d:\n%s", command, code, stderr)
		}
	}
}
