package server

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/joining"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// flagsOf is the configuration of a member whose --initial-cluster is the list NAME=HOST:PORT,...
func flagsOf(name, token, list string) Config {
	cfg := Config{Name: name, DataDir: "d", InitialClusterToken: token}
	for entry := range strings.SplitSeq(list, ",") {
		member, host, _ := strings.Cut(entry, "=")
		cfg.InitialCluster = append(cfg.InitialCluster,
			InitialMember{Name: member, PeerURLs: []url.URL{{Scheme: "http", Host: host}}})
		if member == name {
			cfg.AdvertisePeerURLs = []url.URL{{Scheme: "http", Host: host}}
		}
	}
	return cfg
}

// fakeOthers is what a member finds when it asks around before its start. The zero value finds nothing.
type fakeOthers struct {
	running  joining.Cluster
	occupant uint64
	self     bool
}

func (f fakeOthers) survey(_ context.Context, _ []string, wanted func(joining.Cluster) bool) (joining.Cluster, bool) {
	if f.running.ID == 0 || !wanted(f.running) {
		return joining.Cluster{}, false
	}
	return f.running, true
}

func (f fakeOthers) identify(context.Context, []string) (uint64, bool) { return f.occupant, f.self }

// directoryOf founds a cluster and returns the directory of the member with that name.
func directoryOf(t *testing.T, name, token, list string) env.FS {
	t.Helper()
	f := newFounding(flagsOf(name, token, list))
	files := memfs.New(1, t.TempDir())
	id := wal.Identity{ClusterID: f.clusterID, MemberID: f.memberID, Bootstrap: apply.EncodeMembers(f.members)}
	if err := wal.CreateIdentity(files, id); err != nil {
		t.Fatal(err)
	}
	return files
}

// The directory decides who starts, whatever the flags say of the others. Only flags that have this member where the cluster has another
// one, or none, are refused.
func TestTheDirectoryDecides(t *testing.T) {
	const token = "etcd-cluster"
	files := directoryOf(t, "a", token, "a=a:1,b=b:1,c=c:1")
	for _, tc := range []struct {
		differs, name, token, list string
		kind                       error
		want                       []string
	}{
		{"nothing", "a", token, "a=a:1,b=b:1,c=c:1", nil, nil},
		{"names", "x", token, "x=a:1,y=b:1,z=c:1", nil, nil},
		{"another's address", "a", token, "a=a:1,b=b:2,c=c:1", nil, nil},
		{"one member more", "a", token, "a=a:1,b=b:1,c=c:1,d=d:1", nil, nil},
		{"one member less", "a", token, "a=a:1,b=b:1", nil, nil},
		{"token", "a", "mine", "a=a:1,b=b:1,c=c:1", nil, nil},
		{"name", "b", token, "a=a:1,b=b:1,c=c:1", raftnode.ErrForeignData,
			[]string{"d belongs to the member at http://a:1", "b at http://b:1, which is the URL of another member",
				"never with an empty one"}},
		{"own address", "a", token, "a=a:2,b=b:1,c=c:1", errOtherFlags,
			[]string{"a at http://a:2, and no quorum", "start it without --initial-cluster", "--peer-urls=http://a:2`", "quorumctl recover d"}},
	} {
		t.Run(tc.differs, func(t *testing.T) {
			cfg := flagsOf(tc.name, tc.token, tc.list)
			_, err := newFounding(cfg).settle(t.Context(), cfg, files, fakeOthers{}, hclog.NewNullLogger())
			if !errors.Is(err, tc.kind) || Misconfigured(err) != (err != nil) {
				t.Fatalf("%v, want %v, which starting again does not mend", err, tc.kind)
			}
			for _, part := range tc.want {
				if !strings.Contains(err.Error(), part) {
					t.Errorf("%v\nlacks: %s", err, part)
				}
			}
			existing, auto, join := cfg, cfg, cfg
			existing.InitialClusterState, auto.InitialClusterState = ClusterStateExisting, ClusterStateAuto
			join.InitialCluster, join.Join = nil, []url.URL{{Scheme: "http", Host: "c:2379"}}
			for mode, cfg := range map[string]Config{"existing": existing, "auto": auto, "--join": join} {
				if _, err := newFounding(cfg).settle(t.Context(), cfg, files, fakeOthers{}, hclog.NewNullLogger()); !errors.Is(err, tc.kind) {
					t.Errorf("with %s: %v, want %v", mode, err, tc.kind)
				}
			}
		})
	}
}

// Members come and go after the flags were written: the last list that the member has written down counts beside the first one.
func TestFlagsOfAMemberThatHasMoved(t *testing.T) {
	files := directoryOf(t, "a", "t", "a=a:1,b=b:1")
	now := newFounding(flagsOf("a", "t", "a=a:1,b=b:1")).members
	for i := range now {
		now[i].PeerURLs = []string{strings.Replace(now[i].PeerURLs[0], ":1", ":2", 1)}
	}
	if err := wal.SaveMemberList(files, apply.EncodeMembers(now)); err != nil {
		t.Fatal(err)
	}
	for list, ok := range map[string]bool{"a=a:1,b=b:1": true, "a=a:2,b=b:2": true, "a=b:2,b=a:2": false, "a=a:3,b=b:2": false} {
		cfg := flagsOf("a", "t", list)
		if _, err := newFounding(cfg).settle(t.Context(), cfg, files, fakeOthers{}, hclog.NewNullLogger()); (err == nil) != ok {
			t.Errorf("%s: %v", list, err)
		}
	}
}

// Whoever adds a member to the flags of others expects it to join.
func TestStrangersInTheFlags(t *testing.T) {
	files := directoryOf(t, "a", "t", "a=a:1")
	var log strings.Builder
	cfg := flagsOf("a", "t", "a=a:1,b=b:1")
	if _, err := newFounding(cfg).settle(t.Context(), cfg, files, fakeOthers{}, hclog.New(&hclog.LoggerOptions{Output: &log})); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(log.String(), "start it with --join: name=b peer-urls=http://b:1") || strings.Contains(log.String(), "name=a") {
		t.Errorf("log: %s", &log)
	}
}

// Who restores a cluster of one, and starts it with the flags of three, is told both ways out.
func TestFlagsOfSeveralForARestoredOne(t *testing.T) {
	alone := []apply.Member{{ID: 7, Name: "default", PeerURLs: []string{"http://localhost:2380"}}}
	cfg := flagsOf("a", "t", "a=a:1,b=b:1")
	err := flagCheck{owner{id: 7, first: alone, members: alone}, &cfg, fakeOthers{}, hclog.NewNullLogger()}.run(t.Context())
	if !errors.Is(err, errOtherFlags) || !strings.Contains(err.Error(), "Start it without --initial-cluster; ") ||
		!strings.Contains(err.Error(), "snapshot restore --initial-cluster") {
		t.Error(err)
	}
}

// Without --initial-cluster a member takes its cluster from its directory, and the others call it where it was.
func TestMovedWithoutInitialCluster(t *testing.T) {
	for _, tc := range []struct {
		list, listen string
		warned       bool
	}{
		{"a=a:1,b=b:1", "0.0.0.0:1", false},
		{"a=a:1,b=b:1", "0.0.0.0:2", true},
		{"a=a:1", "0.0.0.0:1", false},
		{"a=a:1", "0.0.0.0:2", true}, // a new member would call it there
		{"a=a:1", "x:1", true},
	} {
		was := newFounding(flagsOf("a", "t", tc.list))
		var log strings.Builder
		cfg := flagsOf("a", "t", "a="+tc.listen)
		cfg.ListenPeerURLs = cfg.InitialCluster[0].PeerURLs
		cfg.AdvertisePeerURLs = cfg.ListenPeerURLs
		if tc.listen == "0.0.0.0:1" {
			cfg.AdvertisePeerURLs = []url.URL{{Scheme: "http", Host: "localhost:1"}}
		}
		own := owner{id: was.memberID, first: was.members, members: was.members}
		if err := (flagCheck{own, &cfg, fakeOthers{}, hclog.New(&hclog.LoggerOptions{Output: &log})}).run(t.Context()); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(log.String(), "peer-url=http://a:1") != tc.warned {
			t.Errorf("%s, listening at %s: log %q", tc.list, tc.listen, &log)
		}
	}
}

// Where flags and directory disagree, the other members decide.
func TestFlagsAreCheckedWithTheOthers(t *testing.T) {
	member := func(id uint64, name, host string) apply.Member {
		return apply.Member{ID: id, Name: name, PeerURLs: []string{"http://" + host}}
	}
	a, b, moved := member(1, "a", "a:1"), member(2, "b", "b:1"), member(1, "a", "x:1")
	running := func(id uint64, members ...apply.Member) fakeOthers {
		return fakeOthers{running: joining.Cluster{ID: id, Members: members}}
	}
	pair := owner{cluster: 9, id: 1, first: []apply.Member{a, b}, members: []apply.Member{a, b}}
	restored := owner{cluster: 9, id: 1, first: []apply.Member{a}, members: []apply.Member{a}}
	fresh, last, shrunk := restored, pair, restored
	fresh.neverRan, last.members, last.changed, shrunk.changed = true, []apply.Member{a}, true, true
	for _, tc := range []struct {
		what, name, list, state string
		owner                   owner
		others                  fakeOthers
		says                    string // "": it starts
	}{
		{"moved after member update", "a", "a=x:1,b=b:1", "new", pair, running(9, moved, b), ""},
		{"moved without member update", "a", "a=x:1,b=b:1", "new", pair, running(9, a, b), "where the cluster has no member"},
		{"moved, listed by another cluster", "a", "a=x:1,b=b:1", "new", pair, running(8, moved, b), "no quorum"},
		{"moved with its name", "a", "a=x:1,b=b:1", "existing", pair, running(9, a, b), ""},
		{"another name of its address", "a", "a=x:1,b=b:1", "new", pair, fakeOthers{self: true}, ""},
		{"another spelling", "a", "a=A:01,b=b:1", "new", pair, fakeOthers{}, ""},
		{"clone of a stopped member", "x", "x=x:1,b=b:1", "existing", pair, running(9, a, b), "cloned disk"},
		{"clone of a running member", "a", "a=x:1", "new", pair, fakeOthers{occupant: 1}, "is a copy"},
		{"clone of a single member", "x", "x=x:1,a=a:1", "existing", restored, running(9, a), "is a copy"},
		{"swapped, without --initial-cluster", "b", "b=b:1", "new", pair, fakeOthers{}, "which is the URL of another member"},
		{"restored beside its old cluster", "a", "a=a:1,b=b:1", "auto", restored, running(8, a, b), "separate single-member cluster"},
		{"restored and removed", "a", "a=a:1,b=b:1", "auto", fresh, running(8, b), "separate single-member cluster"},
		{"restored for others to join", "a", "a=a:1,b=b:1", "auto", fresh, fakeOthers{}, ""},
		{"a stranger at an address in the flags", "a", "a=a:1,b=b:1", "auto", restored, running(8, b), ""},
		{"list of members lost", "a", "a=a:1,b=b:1", "auto", restored, running(9, a, b), ""},
		{"last of several", "a", "a=a:1,b=b:1", "new", last, fakeOthers{}, ""},
		{"restored, grown and shrunk", "a", "a=a:1,b=b:1", "new", shrunk, fakeOthers{}, ""},
	} {
		cfg := flagsOf(tc.name, "t", tc.list)
		cfg.InitialClusterState = tc.state
		err := flagCheck{tc.owner, &cfg, tc.others, hclog.NewNullLogger()}.run(t.Context())
		if (err == nil) != (tc.says == "") || !strings.Contains(text(err), tc.says) {
			t.Errorf("%s: %v, want %q", tc.what, err, tc.says)
		}
	}
}
