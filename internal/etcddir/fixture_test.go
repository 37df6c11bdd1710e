package etcddir_test

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// unpack extracts a fixture that testdata/generate.sh has written with a real etcd.
func unpack(t testing.TB, version string) string {
	t.Helper()
	file, err := os.Open(filepath.Join("testdata", "etcd-"+version+".tar.gz"))
	must(t, err)
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	must(t, err)
	dir, archive := t.TempDir(), tar.NewReader(unzipped)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		must(t, err)
		if header.Typeflag == tar.TypeDir {
			must(t, os.MkdirAll(filepath.Join(dir, header.Name), 0o700))
			continue
		}
		content, err := io.ReadAll(archive)
		must(t, errors.Join(err, os.WriteFile(filepath.Join(dir, header.Name), content, 0o600)))
	}
}

func eachFixture(t *testing.T, test func(t *testing.T, dir string)) {
	for _, version := range []string{"3.4", "3.7"} {
		t.Run(version, func(t *testing.T) { test(t, unpack(t, version)) })
	}
}

func readJSON(t *testing.T, dir, name string, into any) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, name))
	must(t, errors.Join(err, json.Unmarshal(b, into)))
}

// checkData compares a state with what etcd responded before it was killed.
func checkData(t *testing.T, dir string, m *apply.Machine) {
	t.Helper()
	var hashes []struct {
		HashKV struct {
			Header          struct{ Revision int64 }
			Hash            uint32
			CompactRevision int64 `json:"compact_revision"`
		}
	}
	readJSON(t, dir, "hashkv.json", &hashes)
	want, kv := hashes[0].HashKV, m.View().KV
	got, err := kv.HashKV(kv.Revision())
	must(t, err)
	if kv.Revision() != want.Header.Revision || kv.CompactRevision() != want.CompactRevision || got.Hash != want.Hash {
		t.Errorf("revision %d, compacted at %d, hash %d; etcd had %+v", kv.Revision(), kv.CompactRevision(), got.Hash, want)
	}
	var list struct{ Leases []struct{ ID int64 } }
	readJSON(t, dir, "leases.json", &list)
	if leases := m.Leases(); len(leases) != 1 || leases[0].ID != list.Leases[0].ID || leases[0].TTL != 3600 {
		t.Errorf("leases %+v; etcd had %+v", leases, list.Leases)
	}
	if users := m.View().Auth; !users.Enabled || users.User("root") == nil || users.User("app") == nil {
		t.Errorf("authentication enabled: %t, users: %v", users.Enabled, users.Users())
	}
}

func TestKilledEtcd(t *testing.T) {
	eachFixture(t, func(t *testing.T, dir string) {
		d := open(t, filesOf(t, filepath.Join(dir, "killed")))
		must(t, d.CheckMembership())
		var list struct {
			Header struct {
				Cluster uint64 `json:"cluster_id"`
				Member  uint64 `json:"member_id"`
				Term    uint64 `json:"raft_term"`
			}
			Members []apply.Member
		}
		readJSON(t, dir, "members.json", &list)
		s := d.Summary()
		if s.ClusterID != list.Header.Cluster || s.MemberID != list.Header.Member || s.Term != list.Header.Term || s.RestoreHash != nil {
			t.Errorf("summary %+v; etcd had %+v", s, list.Header)
		}
		if diff := cmp.Diff(list.Members, s.Voters); diff != "" {
			t.Errorf("voters (-etcd +read):\n%s", diff)
		}
		m := converted(t, d)
		checkData(t, dir, m)
		if index, term := m.Applied(); s.Last != (etcddir.Position{Term: term, Index: index}) {
			t.Errorf("the state is at entry %d of term %d, and the log ended at %+v", index, term, s.Last)
		}
	})
}

// Both fixtures have authentication enabled.
func TestOlderAuthRules(t *testing.T) {
	for version, want := range map[string]bool{"3.4": true, "3.7": false} {
		if got := open(t, filesOf(t, filepath.Join(unpack(t, version), "killed"))).Summary().OlderAuthRules; got != want {
			t.Errorf("etcd %s: got %t", version, got)
		}
	}
}

func TestRestoredByEtcd(t *testing.T) {
	eachFixture(t, func(t *testing.T, dir string) {
		d := open(t, filesOf(t, filepath.Join(dir, "restored")))
		must(t, d.CheckMembership())
		s, urls := d.Summary(), map[string][]string{}
		for _, m := range s.Voters {
			urls[m.Name] = m.PeerURLs
		}
		if diff := cmp.Diff(map[string][]string{"a": {"http://a:2380"}, "b": {"http://b:2380"}, "c": {"http://c:2380"}}, urls); diff != "" {
			t.Errorf("voters (-want +got):\n%s", diff)
		}
		if len(s.RestoreHash) != 32 || s.Commit != s.Last || !d.Has(s.Commit, s.CommitSum) {
			t.Errorf("summary %+v", s)
		}
		checkData(t, dir, converted(t, d))
	})
}

func TestOnlyDatabase(t *testing.T) {
	eachFixture(t, func(t *testing.T, dir string) {
		files := filesOf(t, filepath.Join(dir, "restored"))
		files.WAL = nil
		d := open(t, files)
		if err := d.CheckMembership(); !errors.Is(err, etcddir.ErrMembership) {
			t.Errorf("CheckMembership: %v", err)
		}
		checkData(t, dir, converted(t, d))
	})
}

// After etcd has purged the first WAL file, only the snapshot file of etcd 3.4 has the voters. Its v2 store has their URLs.
func TestMembersFromSnapshotFile(t *testing.T) {
	restored := filepath.Join(unpack(t, "3.4"), "restored")
	want := open(t, filesOf(t, restored)).Summary().Voters
	for i := range want {
		want[i].Name = "" // a member publishes its name when it starts
	}
	f := newFake(t)
	clear(f.db["members"])
	f.cut()
	f.wals[0] = nil
	f.snapshot(3, 1)
	f.put("a")
	f.commit()
	files := f.files()
	if _, err := etcddir.Open(files); !errors.Is(err, etcddir.ErrCorrupt) {
		t.Errorf("without the snapshot file: %v", err)
	}
	files.Snap = readOnly(t, filepath.Join(restored, "snap"))
	if diff := cmp.Diff(want, open(t, files).Summary().Voters); diff != "" {
		t.Errorf("voters (-want +got):\n%s", diff)
	}
}
