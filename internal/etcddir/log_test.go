package etcddir_test

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/convert"
)

var large = bytes.Repeat([]byte("x"), 2000)

// TestReplayedKeys checks which of the puts in a WAL take effect.
func TestReplayedKeys(t *testing.T) {
	for _, test := range []struct {
		name, keys string
		last       etcddir.Position
		build      func(f *fake)
	}{
		{"entries in the database are skipped and uncommitted ones applied", "b c", etcddir.Position{Term: 2, Index: 6}, func(f *fake) {
			f.put("a")
			f.applied()
			f.put("b")
			f.commit()
			f.put("c")
		}},
		{"a later entry replaces those from its index on", "a d", etcddir.Position{Term: 3, Index: 5}, func(f *fake) {
			f.put("a")
			f.put("b")
			f.put("c")
			f.change(raftpb.ConfChangeRemoveNode, 2, "")
			f.term, f.last = 3, 4
			f.put("d")
		}},
		{"replacement across files", "a d e", etcddir.Position{Term: 3, Index: 6}, func(f *fake) {
			f.put("a")
			f.put("b")
			f.cut()
			f.put("c")
			f.cut()
			f.term, f.last = 3, 4
			f.put("d")
			f.cut()
			f.put("e")
		}},
		{"purged files", "b", etcddir.Position{Term: 2, Index: 5}, func(f *fake) {
			f.put("a")
			f.commit()
			f.applied()
			f.cut()
			f.put("b")
			f.snapshot(4, 2, 1, 2, 3)
			f.wals[0] = nil
		}},
		{"snapshot from the leader", "b", etcddir.Position{Term: 3, Index: 101}, func(f *fake) {
			f.put("a")
			f.term, f.last = 3, 100
			f.snapshot(100, 3, 1, 2, 3)
			f.commit()
			f.applied()
			f.put("b")
		}},
		{"snapshot from the leader that contradicts the log", "", etcddir.Position{Term: 3, Index: 5}, func(f *fake) {
			f.put("a")
			f.put("b")
			f.put("c")
			f.term, f.last = 3, 5
			f.snapshot(5, 3, 1, 2, 3)
			f.commit()
			f.applied()
		}},
		{"snapshot without its hard state", "a", etcddir.Position{Term: 2, Index: 4}, func(f *fake) {
			f.put("a")
			f.snapshot(100, 3, 1, 2)
		}},
		{"preallocated space", "a", etcddir.Position{Term: 2, Index: 4}, func(f *fake) {
			f.put("a")
			*f.tail() = append(*f.tail(), make([]byte, 1<<20+3)...)
		}},
		{"truncated last record", "a", etcddir.Position{Term: 2, Index: 4}, func(f *fake) {
			f.put("a")
			f.putValue("b", large)
			*f.tail() = (*f.tail())[:len(*f.tail())-100]
		}},
		{"lost sector before further records", "a", etcddir.Position{Term: 2, Index: 4}, func(f *fake) {
			f.put("a")
			f.putValue("b", large)
			f.put("c")
			clear((*f.tail())[1024:1536])
		}},
		{"lost header before further records", "a", etcddir.Position{Term: 2, Index: 4}, func(f *fake) {
			f.put("a")
			start := len(*f.tail())
			f.putValue("b", large)
			clear((*f.tail())[start:1024])
		}},
		{"v2 requests and empty entries", "a", etcddir.Position{Term: 2, Index: 7}, func(f *fake) {
			v2 := appendBytes(appendBytes(appendNumber(nil, 1, 7), 2, []byte("PUT")), 3, []byte("/0/version"))
			f.entry(raftpb.EntryNormal, v2)
			f.entry(raftpb.EntryNormal, appendBytes(nil, 2, v2))
			f.entry(raftpb.EntryNormal, nil)
			f.put("a")
		}},
		{"NOSPACE alarm with only deletions to replay", "", etcddir.Position{Term: 2, Index: 4}, func(f *fake) {
			f.storeAlarm(pb.AlarmType_NOSPACE)
			f.request(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("a")}})
		}},
		{"authentication", "mine other", etcddir.Position{Term: 2, Index: 8}, func(f *fake) {
			f.enableAuth()
			f.request(&pb.InternalRaftRequest{AuthEnable: &pb.AuthEnableRequest{}})
			f.request(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 5, TTL: 60}})
			f.request(&pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 5}})
			f.putAs("app", authRevision, "mine")
			f.putAs("root", authRevision, "other")
		}},
		{"etcd raises a short TTL and rejects a long one", "short", etcddir.Position{Term: 2, Index: 7}, func(f *fake) {
			f.request(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 5, TTL: 0}})
			f.request(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 6, TTL: 9_000_000_001}})
			f.request(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("short"), Lease: 5}})
			f.request(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("long"), Lease: 6}})
		}},
		{"cluster version of a cluster that never reached all members", "a", etcddir.Position{Term: 2, Index: 4}, func(f *fake) {
			f.db["cluster"]["clusterVersion"] = []byte("3.0.0")
			f.put("a")
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newFake(t)
			test.build(f)
			d := open(t, f.files())
			must(t, d.CheckMembership())
			if s := d.Summary(); s.Last != test.last || s.Term != test.last.Term || len(s.Voters) != 3 {
				t.Errorf("summary %+v, want three voters and the last entry %+v", s, test.last)
			}
			if keys := keysOf(t, converted(t, d)); keys != test.keys {
				t.Errorf("keys %q, want %q", keys, test.keys)
			}
		})
	}
}

func TestVoters(t *testing.T) {
	const three = "1=http://m1:2380 2=http://m2:2380 3=http://m3:2380"
	for _, test := range []struct {
		name, voters string
		build        func(f *fake)
	}{
		{"addition in the database", three + " 4=http://moved", func(f *fake) {
			f.change(raftpb.ConfChangeAddNode, 4, "http://new")
			f.change(raftpb.ConfChangeUpdateNode, 4, "http://moved")
			f.change(raftpb.ConfChangeUpdateNode, 4, "http://rejected")
			f.storeMember(4, "http://moved")
			f.applied()
		}},
		{"rejected addition", three, func(f *fake) {
			f.change(raftpb.ConfChangeAddNode, 4, "http://new")
			f.applied()
		}},
		{"changes after the database", "1=http://m1:2380 2=http://moved 4=http://m3:2380", func(f *fake) {
			f.change(raftpb.ConfChangeUpdateNode, 2, "http://moved")
			f.change(raftpb.ConfChangeRemoveNode, 3, "")
			f.change(raftpb.ConfChangeAddLearnerNode, 4, peerURL(3))
			f.promote(4)
		}},
		{"rejected changes after the database", three, func(f *fake) {
			f.db["members_removed"]["9"] = []byte("removed")
			f.change(raftpb.ConfChangeAddNode, 9, "http://new")
			f.change(raftpb.ConfChangeAddNode, 4, peerURL(1))
			f.change(raftpb.ConfChangeAddLearnerNode, 2, "http://new")
			f.change(raftpb.ConfChangeUpdateNode, 2, peerURL(1))
			f.change(raftpb.ConfChangeRemoveNode, 8, "")
			f.promote(7)
		}},
		{"former member and stale learner flag in the database", three, func(f *fake) {
			f.storeMember(9, "http://former")
			f.db["members"]["3"] = []byte(`{"id":3,"peerURLs":["http://m3:2380"],"isLearner":true}`)
			f.put("a")
			f.applied()
			f.snapshot(4, 2, 1, 2, 3)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newFake(t)
			test.build(f)
			f.commit()
			d := open(t, f.files())
			must(t, d.CheckMembership())
			var voters []string
			for _, m := range d.Summary().Voters {
				voters = append(voters, fmt.Sprintf("%x=%s", m.ID, strings.Join(m.PeerURLs, ",")))
			}
			if got := strings.Join(voters, " "); got != test.voters {
				t.Errorf("voters %s, want %s", got, test.voters)
			}
		})
	}
}

func TestHas(t *testing.T) {
	member := func(build func(f *fake)) *etcddir.Dir {
		f := newFake(t)
		build(f)
		return open(t, f.files())
	}
	winner := member(func(f *fake) { f.put("a"); f.put("b") })
	for name, test := range map[string]struct {
		want  bool
		build func(f *fake)
	}{
		"same entry":               {true, func(f *fake) { f.put("a"); f.commit() }},
		"known from the database":  {true, func(f *fake) { f.put("a"); f.put("b"); f.applied() }},
		"known from a snapshot":    {true, func(f *fake) { f.last = 5; f.snapshot(5, 2, 1, 2, 3); f.commit(); f.applied() }},
		"other content":            {false, func(f *fake) { f.put("z"); f.commit() }},
		"other content, not saved": {false, func(f *fake) { f.put("z"); f.applied() }},
		"other term":               {false, func(f *fake) { f.term = 3; f.put("a"); f.commit() }},
		"later entry":              {false, func(f *fake) { f.put("a"); f.put("b"); f.put("c"); f.commit() }},
	} {
		if s := member(test.build).Summary(); winner.Has(s.Commit, s.CommitSum) != test.want {
			t.Errorf("%s: Has(%+v, %x) is not %t", name, s.Commit, s.CommitSum, test.want)
		}
	}
}

// Every entry of this WAL is known to be committed, so no damage may shorten the log.
func TestEveryBitFlipAndTruncation(t *testing.T) {
	f := newFake(t)
	f.put("a")
	f.commit()
	f.snapshot(4, 2, 1, 2, 3)
	f.put("b")
	f.applied()
	files, wal := f.files(), *f.tail()
	want := open(t, files).Summary()
	try := func(what string, damaged []byte) {
		files.WAL = inMemory(t, damaged)
		d, err := etcddir.Open(files)
		if err != nil {
			if !isRefusal(err) {
				t.Errorf("%s: %v", what, err)
			}
			return
		}
		defer d.Close()
		if diff := cmp.Diff(want, d.Summary()); diff != "" {
			if _, err := d.Convert(memfs.New(1, t.TempDir()), convert.Options{Backend: small}); !isRefusal(err) {
				t.Fatalf("%s: Convert returned %v for another log (-want +got):\n%s", what, err, diff)
			}
		}
	}
	for at := range wal {
		try(fmt.Sprintf("truncation at %d", at), wal[:at])
		try(fmt.Sprintf("zeros from %d", at), append(slices.Clone(wal[:at]), make([]byte, 4096)...))
		for bit := range 8 {
			flipped := append(slices.Clone(wal), make([]byte, 4096)...)
			flipped[at] ^= 1 << bit
			try(fmt.Sprintf("flip of bit %d at %d", bit, at), flipped)
		}
	}
}

func heapBytes() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestLongLog(t *testing.T) {
	const entries = 100_000
	f := newFake(t)
	for i := range entries {
		if i%40_000 == 0 {
			f.cut()
		}
		f.putValue(fmt.Sprint(i%100), large[:200])
	}
	files, before := f.files(), heapBytes()
	d := open(t, files)
	if held := heapBytes() - before; held > 4*entries {
		t.Errorf("an open directory with %d entries holds %d bytes", entries, held)
	}
	runtime.KeepAlive(f)

	var copied, reports int64
	o := convert.Options{Backend: small, Copied: func(n int) { copied, reports = copied+int64(n), reports+int64(min(n, 1)) }}
	founded, err := d.Convert(memfs.New(1, t.TempDir()), o)
	if err != nil || founded.Revision != 1+entries || founded.Keys != 100 {
		t.Fatalf("Convert: %+v, %v", founded, err)
	}
	if reports < 3 || copied < d.Bytes()/2 || copied > d.Bytes() {
		t.Errorf("%d progress reports of together %d bytes; the estimate was %d", reports, copied, d.Bytes())
	}

	stop := errors.New("stop")
	copied = 0
	o.Interrupted = func() error {
		if copied > 1<<20 {
			return stop
		}
		return nil
	}
	if _, err := d.Convert(memfs.New(1, t.TempDir()), o); !errors.Is(err, stop) || isRefusal(err) {
		t.Errorf("interrupted Convert: %v", err)
	}
}
