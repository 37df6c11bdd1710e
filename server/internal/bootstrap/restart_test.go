package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/joining"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// flagsOf returns the flags of a member whose --initial-cluster is the list NAME=HOST:PORT,...
func flagsOf(name, token, list string) Flags {
	f := Flags{Name: name, DataDir: "d", Token: token}
	for entry := range strings.SplitSeq(list, ",") {
		member, host, _ := strings.Cut(entry, "=")
		f.InitialCluster = append(f.InitialCluster, apply.Member{Name: member, PeerURLs: []string{"http://" + host}})
	}
	f.AdvertisePeerURLs = f.entry()
	return f
}

// fakePeers is what a member finds when it asks the others before its start. The zero value finds nothing.
type fakePeers struct {
	running  joining.Cluster
	occupant uint64
	self     bool
	failsTLS []string
}

func (f fakePeers) survey(_ context.Context, _ []string, wanted func(joining.Cluster) bool) (joining.Cluster, bool) {
	if f.running.ID == 0 || !wanted(f.running) {
		return joining.Cluster{}, false
	}
	return f.running, true
}

func (f fakePeers) identify(context.Context, []string) occupant { return occupant{f.occupant, f.self} }
func (f fakePeers) unidentified(context.Context) []string       { return f.failsTLS }
func (fakePeers) etcd(context.Context) []string                 { return nil }
func (fakePeers) fence(context.Context, Directory) fenceCheck   { return fenceCheck{} }

// directoryOf bootstraps a cluster, and returns the directory of the member with these flags.
func directoryOf(t *testing.T, f Flags) env.FS {
	t.Helper()
	id, files := f.Initial(), env.Dir(t.TempDir())
	testkit.Must(t, wal.CreateIdentity(files, wal.Identity{ClusterID: id.Cluster, MemberID: id.ID, Bootstrap: apply.EncodeMembers(id.First)}))
	return files
}

func inspect(files env.FS) Directory {
	return Inspect(takeover.Config{Files: files, DataDir: files.MapPath(""), Logger: hclog.NewNullLogger()})
}

func ownedBy(t *testing.T, o Owner) Directory {
	return Directory{Directory: takeover.Directory{Files: env.Dir(t.TempDir())}, Owner: &o}
}

// tryRestart returns the warnings of a restart, or its refusal.
func tryRestart(t *testing.T, f Flags, d Directory, others fakePeers) (warnings string, err error) {
	t.Helper()
	plan, err := (&prober{flags: f, dir: d, peers: others}).decide(t.Context())
	testkit.Must(t, err)
	if plan.Action != Restart && plan.Action != Refuse {
		t.Fatalf("the plan is %+v", plan)
	}
	return fmt.Sprint(plan.Warnings), errors.Join(plan.Problems...)
}

// The directory decides who starts, whatever the flags say of the others. Only flags that have this member where the cluster has another
// one, or none, are refused.
func TestTheDirectoryDecides(t *testing.T) {
	const token = "etcd-cluster"
	files := directoryOf(t, flagsOf("a", token, "a=a:1,b=b:1,c=c:1"))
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
		{"own address", "a", token, "a=a:2,b=b:1,c=c:1", ErrOtherFlags,
			[]string{"a at http://a:2, and no quorum", "start it without --initial-cluster", "--peer-urls=http://a:2`", "quorumctl recover d"}},
	} {
		t.Run(tc.differs, func(t *testing.T) {
			cfg := flagsOf(tc.name, tc.token, tc.list)
			_, err := tryRestart(t, cfg, inspect(files), fakePeers{})
			if !errors.Is(err, tc.kind) {
				t.Fatalf("%v, want %v", err, tc.kind)
			}
			for _, part := range tc.want {
				if !strings.Contains(err.Error(), part) {
					t.Errorf("%v\nlacks: %s", err, part)
				}
			}
			existing, auto, join := cfg, cfg, cfg
			existing.State, auto.State = StateExisting, StateAuto
			join.InitialCluster, join.Join = nil, []string{"http://c:2379"}
			for mode, cfg := range map[string]Flags{"existing": existing, "auto": auto, "--join": join} {
				if _, err := tryRestart(t, cfg, inspect(files), fakePeers{}); !errors.Is(err, tc.kind) {
					t.Errorf("with %s: %v, want %v", mode, err, tc.kind)
				}
			}
		})
	}
}

// Members come and go after the flags were written: the last list that the member has written down counts beside the first one.
func TestFlagsOfAMemberThatHasMoved(t *testing.T) {
	files := directoryOf(t, flagsOf("a", "t", "a=a:1,b=b:1"))
	now := flagsOf("a", "t", "a=a:1,b=b:1").Initial().First
	for i := range now {
		now[i].PeerURLs = []string{strings.Replace(now[i].PeerURLs[0], ":1", ":2", 1)}
	}
	if err := wal.SaveMemberList(files, apply.EncodeMembers(now)); err != nil {
		t.Fatal(err)
	}
	for list, ok := range map[string]bool{"a=a:1,b=b:1": true, "a=a:2,b=b:2": true, "a=b:2,b=a:2": false, "a=a:3,b=b:2": false} {
		cfg := flagsOf("a", "t", list)
		if _, err := tryRestart(t, cfg, inspect(files), fakePeers{}); (err == nil) != ok {
			t.Errorf("%s: %v", list, err)
		}
	}
}

// Whoever adds a member to the flags of others expects it to join.
func TestStrangersInTheFlags(t *testing.T) {
	files := directoryOf(t, flagsOf("a", "t", "a=a:1"))
	warnings, err := tryRestart(t, flagsOf("a", "t", "a=a:1,b=b:1"), inspect(files), fakePeers{})
	testkit.Must(t, err)
	if !strings.Contains(warnings, "start it with --join [name b peer-urls http://b:1]") || strings.Contains(warnings, "[name a") {
		t.Errorf("warnings: %s", warnings)
	}
}

// Who restores a cluster of one, and starts it with the flags of three, is told both ways out.
func TestFlagsOfSeveralForARestoredOne(t *testing.T) {
	alone := []apply.Member{{ID: 7, Name: "default", PeerURLs: []string{"http://localhost:2380"}}}
	cfg := flagsOf("a", "t", "a=a:1,b=b:1")
	_, err := tryRestart(t, cfg, ownedBy(t, Owner{Identity: Identity{ID: 7, First: alone}, Members: alone}), fakePeers{})
	if !errors.Is(err, ErrOtherFlags) || !strings.Contains(err.Error(), "Start it without --initial-cluster; ") ||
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
		was := flagsOf("a", "t", tc.list).Initial()
		cfg := flagsOf("a", "t", "a="+tc.listen)
		cfg.ListenPeerURLs = cfg.InitialCluster[0].PeerURLs
		cfg.AdvertisePeerURLs = cfg.ListenPeerURLs
		if tc.listen == "0.0.0.0:1" {
			cfg.AdvertisePeerURLs = []string{"http://localhost:1"}
		}
		warnings, err := tryRestart(t, cfg, ownedBy(t, Owner{Identity: was, Members: was.First}), fakePeers{})
		testkit.Must(t, err)
		if strings.Contains(warnings, "peer-url http://a:1") != tc.warned {
			t.Errorf("%s, listening at %s: warnings %s", tc.list, tc.listen, warnings)
		}
	}
}

// Where flags and directory disagree, the other members decide.
func TestFlagsAreCheckedWithTheOthers(t *testing.T) {
	member := func(id uint64, name, host string) apply.Member {
		return apply.Member{ID: id, Name: name, PeerURLs: []string{"http://" + host}}
	}
	a, b, moved := member(1, "a", "a:1"), member(2, "b", "b:1"), member(1, "a", "x:1")
	running := func(id uint64, members ...apply.Member) fakePeers {
		return fakePeers{running: joining.Cluster{ID: id, Members: members}}
	}
	pair := Owner{Identity: Identity{9, 1, []apply.Member{a, b}}, Members: []apply.Member{a, b}}
	restored := Owner{Identity: Identity{9, 1, []apply.Member{a}}, Members: []apply.Member{a}}
	fresh, last, shrunk := restored, pair, restored
	fresh.NeverRan, last.Members, last.Changed, shrunk.Changed = true, []apply.Member{a}, true, true
	for _, tc := range []struct {
		what, name, list, state string
		owner                   Owner
		others                  fakePeers
		says                    string // "": it starts
	}{
		{"moved after member update", "a", "a=x:1,b=b:1", "new", pair, running(9, moved, b), ""},
		{"moved without member update", "a", "a=x:1,b=b:1", "new", pair, running(9, a, b), "where the cluster has no member"},
		{"moved, listed by another cluster", "a", "a=x:1,b=b:1", "new", pair, running(8, moved, b), "no quorum"},
		{"moved with its name", "a", "a=x:1,b=b:1", "existing", pair, running(9, a, b), ""},
		{"another name of its address", "a", "a=x:1,b=b:1", "new", pair, fakePeers{self: true}, ""},
		{"another spelling", "a", "a=A:01,b=b:1", "new", pair, fakePeers{}, ""},
		{"clone of a stopped member", "x", "x=x:1,b=b:1", "existing", pair, running(9, a, b), "cloned disk"},
		{"clone of a running member", "a", "a=x:1", "new", pair, fakePeers{occupant: 1}, "is a copy"},
		{"clone of a single member", "x", "x=x:1,a=a:1", "existing", restored, running(9, a), "is a copy"},
		{"swapped, without --initial-cluster", "b", "b=b:1", "new", pair, fakePeers{}, "which is the URL of another member"},
		{"restored beside its old cluster", "a", "a=a:1,b=b:1", "auto", restored, running(8, a, b), "separate single-member cluster"},
		{"restored and removed", "a", "a=a:1,b=b:1", "auto", fresh, running(8, b), "separate single-member cluster"},
		{"restored for others to join", "a", "a=a:1,b=b:1", "auto", fresh, fakePeers{}, ""},
		{"restored with a wrong certificate", "a", "a=a:1,b=b:1", "auto", fresh, fakePeers{failsTLS: []string{"bad certificate"}}, "bad certificate"},
		{"a joiner has a wrong certificate", "a", "a=a:1,b=b:1", "auto", restored, fakePeers{failsTLS: []string{"bad certificate"}}, ""},
		{"a stranger at an address in the flags", "a", "a=a:1,b=b:1", "auto", restored, running(8, b), ""},
		{"list of members lost", "a", "a=a:1,b=b:1", "auto", restored, running(9, a, b), ""},
		{"last of several", "a", "a=a:1,b=b:1", "new", last, fakePeers{}, ""},
		{"restored, grown and shrunk", "a", "a=a:1,b=b:1", "new", shrunk, fakePeers{}, ""},
	} {
		cfg := flagsOf(tc.name, "t", tc.list)
		cfg.State = tc.state
		_, err := tryRestart(t, cfg, ownedBy(t, tc.owner), tc.others)
		if (err == nil) != (tc.says == "") || !strings.Contains(fmt.Sprint(err), tc.says) {
			t.Errorf("%s: %v, want %q", tc.what, err, tc.says)
		}
	}
}

// A directory stays its member's when the flags add TLS, for all members or for some. The flags cannot remove TLS.
func TestFlagsThatAddTLS(t *testing.T) {
	with := func(secure ...string) Flags {
		f := flagsOf("a", "t", "a=a:1,b=b:1,c=c:1")
		for _, m := range f.InitialCluster {
			if slices.Contains(secure, m.Name) {
				m.PeerURLs[0] = "https://" + m.Name + ":1"
			}
		}
		return f
	}
	for _, tc := range []struct {
		first, now Flags
		refused    bool
	}{
		{with(), with("a", "b", "c"), false},
		{with(), with("a"), false},
		{with("b"), with("a", "b", "c"), false},
		{with("a", "b", "c"), with(), true},
	} {
		was, d := tc.first.Initial(), inspect(directoryOf(t, tc.first))
		if _, err := tryRestart(t, tc.now, d, fakePeers{}); (err != nil) != tc.refused || !reflect.DeepEqual(d.Owner.Identity, was) {
			t.Errorf("bootstrapped with %v, started with %v: %v", tc.first.InitialCluster, tc.now.InitialCluster, err)
		}
	}
}
