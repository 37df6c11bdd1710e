package etcddir_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/etcddir"
)

// history stores the revisions 2 to last. They write seven keys in turn, and every tenth deletes its key.
func (f *fake) history(last int64) *fake {
	for r := int64(2); r <= last; r++ {
		kv := &mvccpb.KeyValue{Key: fmt.Append(nil, r%7)}
		row := fakesnapshot.RevisionKey(r, 0) + "t"
		if r%10 != 0 {
			kv.ModRevision, row = r, fakesnapshot.RevisionKey(r, 0)
		}
		f.db["key"][row] = f.marshal(kv)
	}
	return f
}

// compact schedules a compaction of that history, and removes the obsolete rows up to the revision done.
func (f *fake) compact(revision, done int64) *fake {
	f.db["meta"]["scheduledCompactRev"] = []byte(fakesnapshot.RevisionKey(revision, 0))
	for row := range f.db["key"] {
		if r := int64(binary.BigEndian.Uint64([]byte(row))); r <= done && (r+7 <= revision || r%10 == 0) {
			delete(f.db["key"], row)
		}
	}
	return f
}

func (f *fake) content() *etcddir.Content { return open(f.t, f.files()).Summary().Content }

func TestContentDoesNotDependOnCompaction(t *testing.T) {
	for _, revision := range []int64{1500, 2000} { // a compaction at 2000 removes the newest row
		want := newFake(t).history(2000).compact(revision, 0).content()
		for _, done := range []int64{700, revision - 3, revision} {
			if diff := cmp.Diff(want, newFake(t).history(2000).compact(revision, done).content()); diff != "" {
				t.Errorf("compaction at %d, done up to %d:\n%s", revision, done, diff)
			}
		}
		if whole := newFake(t).history(2000).content(); want.Revision != 2000 || want.Hashes[2000] != whole.Hashes[2000] || len(whole.Hashes) > 24 {
			t.Errorf("got %+v with a compaction, and %+v without", want, whole)
		}
	}
}

func TestContentAtDifferentRevisions(t *testing.T) {
	ahead := newFake(t).history(1030).compact(900, 900).content()
	for _, last := range []int64{1030, 1029, 1023, 990} {
		f := newFake(t).history(last)
		healthy := f.content()
		f.db["key"][fakesnapshot.RevisionKey(901, 1)] = f.marshal(&mvccpb.KeyValue{Key: []byte("extra")})
		odd, shared := f.content(), 0
		for r, hash := range ahead.Hashes {
			if other, ok := healthy.Hashes[r]; ok {
				shared++
				if other != hash || odd.Hashes[r] == hash {
					t.Errorf("at revision %d: hash %x, on a healthy member %x, on a diverged member %x", r, hash, other, odd.Hashes[r])
				}
			}
		}
		if shared == 0 {
			t.Errorf("members at the revisions 1030 and %d share no revision", last)
		}
	}
}

func TestV2Keys(t *testing.T) {
	request := func(method, path string) []byte {
		return appendBytes(appendBytes(appendNumber(nil, 1, 5), 2, []byte(method)), 3, []byte(path))
	}
	put := request("PUT", "/1/dir/key")
	for name, tc := range map[string]struct {
		entries [][]byte
		refused bool
	}{
		"member attributes and reads": {[][]byte{request("PUT", "/0/version"), request("QGET", "/1/a"), request("SYNC", "")}, false},
		"directory":                   {[][]byte{appendNumber(request("PUT", "/1/dir"), 5, 1)}, false},
		"key":                         {[][]byte{put}, true},
		"wrapped request":             {[][]byte{appendBytes(nil, 2, put)}, true},
		"deleted":                     {[][]byte{put, request("DELETE", "/1/dir/key")}, false},
		"deleted recursively":         {[][]byte{put, appendNumber(request("DELETE", "/1/dir"), 12, 1)}, false},
		"deleted if it has a value":   {[][]byte{put, appendBytes(request("DELETE", "/1/dir/key"), 6, []byte("x"))}, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			for _, data := range tc.entries {
				f.entry(raftpb.EntryNormal, data)
			}
			if err := open(t, f.files()).CheckV2(); tc.refused {
				checkRefusal(t, err, etcddir.ErrV2Keys, `"/dir/key"`)
			} else {
				must(t, err)
			}
		})
	}
}

func TestDatabaseBehindTheSnapshot(t *testing.T) {
	f := newFake(t)
	f.put("a")
	f.put("b")
	f.commit()
	f.snapshot(f.last, f.term, 1, 2, 3)
	f.put("c")
	if got := keysOf(t, converted(t, open(t, f.files()))); got != "a b c" {
		t.Errorf("the keys are %q", got)
	}

	f.request(&pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: "new"}})
	checkRefusal(t, takeOver(t, f.files()), etcddir.ErrReplay, "etcd cannot start")

	f.last = 100 // the member has received a snapshot in place of entries
	f.snapshot(100, 2, 1, 2, 3)
	f.commit()
	member := f.write()
	if err := takeOver(t, filesOf(t, member)); !errors.Is(err, etcddir.ErrReplay) || strings.Contains(err.Error(), "repairs") {
		t.Errorf("without the snapshot's database: %v", err)
	}
	must(t, os.WriteFile(filepath.Join(member, "snap", "0000000000000064.snap.db"), nil, 0o600))
	checkRefusal(t, takeOver(t, filesOf(t, member)), etcddir.ErrReplay, "etcd then repairs it")
}

func TestCheckReplayBesideEtcd(t *testing.T) {
	f := newFake(t)
	f.enableAuth()
	check := func() error {
		files := f.files()
		files.Live = true
		return open(t, files).CheckReplay(t.Context().Err)
	}
	f.putAs("app", authRevision, "mine")
	must(t, check())
	f.putAs("app", authRevision, "other")
	checkRefusal(t, check(), etcddir.ErrReplay, "entry 5 is a write without permission")
}

func TestLeaseCheckpoints(t *testing.T) {
	const stored, renewed, updated, regranted = 1, 2, 3, 4
	f := newFake(t)
	for id := range int64(regranted) {
		f.db.Lease(id+1, 3600) // with a checkpoint of 1,800 s
	}
	f.request(&pb.InternalRaftRequest{LeaseCheckpoint: &pb.LeaseCheckpointRequest{
		Checkpoints: []*pb.LeaseCheckpoint{{ID: renewed}, {ID: updated, Remaining_TTL: 1500}},
	}})
	f.request(&pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: regranted}})
	f.request(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: regranted, TTL: 3600}})
	got, err := open(t, f.files()).LeaseCheckpoints()
	if want := map[int64]int64{stored: 1800, updated: 1500}; err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}
