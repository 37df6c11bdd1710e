package convert_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/check"
	"github.com/quorumkv/quorumkv/storage/convert"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/founding"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/wal"
)

var small = backend.Options{MapBytes: 1 << 20, NoSync: true}

// open writes a snapshot and opens it.
func open(t *testing.T, s fakesnapshot.Content) *convert.Source {
	t.Helper()
	b, err := s.Encode()
	if err != nil {
		t.Fatal(err)
	}
	source, err := openBytes(t, b, false)
	if err != nil {
		t.Fatal(err)
	}
	return source
}

func openBytes(t *testing.T, b []byte, anyway bool) (*convert.Source, error) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "snapshot.db")
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	read := 0
	source, err := convert.Open(file, int64(len(b)), anyway, func(bytes int) { read += bytes })
	if err == nil {
		t.Cleanup(func() { source.Close() })
		if read < len(b)-32 {
			t.Errorf("%d of %d bytes were read before the file was opened", read, len(b))
		}
	}
	return source, err
}

func options(seed uint64, r convert.Revisions) convert.Options {
	return convert.Options{Backend: small, Revisions: r, Rand: rand.New(rand.NewPCG(seed, 1)), Copied: func(int) {}, Together: env.OneByOne}
}

func alone(seed uint64) founding.Cluster {
	return founding.Draw(rand.New(rand.NewPCG(seed, 2)), []apply.Member{{Name: "n1", PeerURLs: []string{"http://a:1"}}})
}

// found makes a cluster of one, and opens what was made. Its files must pass every check.
func found(t *testing.T, s *convert.Source, o convert.Options) (convert.Founded, *apply.Machine) {
	t.Helper()
	f, m, _ := foundWithSize(t, s, o)
	return f, m
}

// foundWithSize also returns the size of the state file. A bbolt file never shrinks, so that is the most that it ever had.
func foundWithSize(t *testing.T, s *convert.Source, o convert.Options) (convert.Founded, *apply.Machine, int64) {
	t.Helper()
	to, cluster := memfs.New(1, t.TempDir()), alone(o.Rand.Uint64())
	f, err := s.Found([]env.FS{to}, cluster, o)
	if err != nil {
		t.Fatal(err)
	}
	report, err := check.Run(to, check.Options{Dir: "DIR"})
	if err != nil || report.Damaged() {
		t.Fatalf("the new directory: %v, %+v", err, report.Findings)
	}
	if report.Log.First < 3 {
		t.Errorf("the log begins at index %d: a member that lost its state would begin empty", report.Log.First)
	}
	db, err := backend.Open(to, datadir.State, small)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	m, err := apply.Open(db, cluster.ID, mvcc.Recent{})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Read(func(tx *bbolt.Tx) error {
		meta := tx.Bucket(backend.Meta)
		if s, f := meta.Get([]byte("scheduledCompactRev")), meta.Get([]byte("finishedCompactRev")); !bytes.Equal(s, f) {
			t.Errorf("a compaction is scheduled at %x and finished at %x", s, f)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return f, m, db.Size()
}

func hashKV(t *testing.T, v *mvcc.View, rev int64) mvcc.HashKV {
	t.Helper()
	h, err := v.HashKV(rev)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// history is a store with random changes, and some compactions that are not finished.
func history(t *testing.T, random *rand.Rand) (*mvcc.Store, *backend.DB, []int64) {
	t.Helper()
	db, err := backend.Create(memfs.New(1, t.TempDir()), "state", small, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	s, err := mvcc.Open(db, mvcc.Recent{Rows: -1})
	if err != nil {
		t.Fatal(err)
	}
	flush := func() {
		var b backend.Batch
		s.Seal().AddTo(&b)
		if err := db.Commit(&b); err != nil {
			t.Fatal(err)
		}
		s.Flushed()
	}
	leases := []int64{0, 0, 7, 8, 9}
	for range 30 + random.IntN(400) {
		switch random.IntN(40) {
		case 0:
			if at := s.CompactRevision() + 1 + random.Int64N(s.Revision()); at <= s.Revision() {
				if err := s.Compact(at); err != nil {
					t.Fatal(err)
				}
			}
		case 1:
			flush()
		default:
			w := s.Begin()
			for range 1 + random.IntN(3) {
				key := fmt.Appendf(nil, "key%02d", random.IntN(30))
				if random.IntN(4) == 0 {
					w.DeleteRange(key, nil)
				} else {
					w.Put(key, make([]byte, random.IntN(300)), leases[random.IntN(len(leases))])
				}
			}
			w.End()
		}
		if random.IntN(3) > 0 {
			s.CompactStep(random.IntN(10))
		}
	}
	flush()
	return s, db, leases[2:]
}

// asSnapshot is the file that etcd would have written of a store, or with checksums a copy of our own file.
func asSnapshot(t *testing.T, db *backend.DB, checksums bool) fakesnapshot.Content {
	t.Helper()
	s := fakesnapshot.New()
	err := db.Read(func(tx *bbolt.Tx) error {
		for _, name := range []string{"scheduledCompactRev", "finishedCompactRev"} {
			if v := tx.Bucket(backend.Meta).Get([]byte(name)); v != nil {
				s["meta"][name] = bytes.Clone(v)
			}
		}
		return tx.Bucket(backend.Key).ForEach(func(k, v []byte) error {
			if !checksums {
				v = v[:len(v)-5]
			}
			s["key"][string(k)] = bytes.Clone(v)
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestHistories converts random histories and compares keys, history and HashKV with those that they came from, then goes on.
func TestHistories(t *testing.T) {
	for seed := range testkit.FixedSeeds(t, testkit.Size(10, 30)) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			was, db, leases := history(t, random)
			snapshot := asSnapshot(t, db, random.IntN(3) == 0)
			for _, id := range leases {
				snapshot.Lease(id, 60*id)
			}
			old := was.View()
			if d, err := tried(t, snapshot); err != nil || d.Revision() != old.Revision() || d.Keys() != old.Keys() {
				t.Errorf("a dry run says %+v, %v; want revision %d and %d keys", d, err, old.Revision(), old.Keys())
			}
			source := open(t, snapshot)
			compareExact(t, was, source, seed)
			compareDefault(t, was, source, seed)
		})
	}
}

// compareExact finds everything as it was.
func compareExact(t *testing.T, was *mvcc.Store, source *convert.Source, seed uint64) {
	t.Helper()
	f, m := found(t, source, options(seed, convert.Revisions{Exact: true}))
	v, old := m.View().KV, was.View()
	if v.Revision() != old.Revision() || v.CompactRevision() != old.CompactRevision() || v.Keys() != old.Keys() ||
		v.LiveBytes() != old.LiveBytes() {
		t.Fatalf("revision %d, compacted at %d, %d keys, %d bytes; were %d, %d, %d, %d", v.Revision(), v.CompactRevision(), v.Keys(),
			v.LiveBytes(), old.Revision(), old.CompactRevision(), old.Keys(), old.LiveBytes())
	}
	want := hashKV(t, old, 0)
	if got := hashKV(t, v, 0); got != want || f.Snapshot.HashKV != want.Hash || f.Snapshot.Revision != old.Revision() {
		t.Errorf("HashKV %v, told as %d at %d; was %v", got, f.Snapshot.HashKV, f.Snapshot.Revision, want)
	}
	for rev := max(1, old.CompactRevision()); rev <= old.Revision(); rev++ {
		was, err := old.Range([]byte{0}, []byte{0}, mvcc.RangeOptions{Revision: rev})
		if err != nil {
			t.Fatal(err)
		}
		is, err := v.Range([]byte{0}, []byte{0}, mvcc.RangeOptions{Revision: rev})
		if err != nil || !slices.EqualFunc(was.KVs, is.KVs, sameKV) {
			t.Fatalf("at revision %d: %v, %v; was %v", rev, is.KVs, err, was.KVs)
		}
	}
	if got := fmt.Sprint(m.Leases()); got != "[{7 420} {8 480} {9 540}]" {
		t.Errorf("leases %s", got)
	}
}

func sameKV(a, b *mvccpb.KeyValue) bool {
	return string(a.Key) == string(b.Key) && string(a.Value) == string(b.Value) && a.CreateRevision == b.CreateRevision &&
		a.ModRevision == b.ModRevision && a.Version == b.Version && a.Lease == b.Lease
}

// compareDefault finds the newest state at a revision above all others, with nothing below it.
func compareDefault(t *testing.T, was *mvcc.Store, source *convert.Source, seed uint64) {
	t.Helper()
	now := time.UnixMicro(1_800_000_000_000_000)
	f, m := found(t, source, options(seed, convert.Revisions{Now: now}))
	v, old := m.View().KV, was.View()
	if f.Revision != 6_431_040_000_000 || v.Revision() != f.Revision || v.CompactRevision() != f.Revision || f.CompactRevision != f.Revision {
		t.Errorf("revision %d, compacted at %d, told %+v", v.Revision(), v.CompactRevision(), f)
	}
	if _, err := v.Range([]byte("key01"), nil, mvcc.RangeOptions{Revision: old.Revision()}); !errors.Is(err, mvcc.ErrCompacted) {
		t.Errorf("the last revision of before: %v", err)
	}
	all := mvcc.RangeOptions{}
	before, _ := old.Range([]byte{0}, []byte{0}, all)
	after, err := v.Range([]byte{0}, []byte{0}, all)
	if err != nil || !slices.EqualFunc(before.KVs, after.KVs, sameKV) {
		t.Errorf("%v, %v; was %v", after.KVs, err, before.KVs)
	}
}

// TestOddFiles has what is in snapshots of clusters with a past.
func TestOddFiles(t *testing.T) {
	s := fakesnapshot.New()
	s.Put(&mvccpb.KeyValue{Key: []byte("a"), Value: []byte("1"), CreateRevision: 2, ModRevision: 2, Version: 1, Lease: 5})
	s.Put(&mvccpb.KeyValue{Key: []byte("b"), Value: []byte("2"), CreateRevision: 3, ModRevision: 3, Version: 1, Lease: 6})
	s["key"][fakesnapshot.RevisionKey(900, 0)] = nil // of `etcdutl snapshot restore --bump-revision`
	s["meta"]["finishedCompactRev"] = []byte(fakesnapshot.RevisionKey(1000, 0))
	s.Lease(5, 60)
	s["authUsers"]["root"] = []byte("password")
	o := options(1, convert.Revisions{Exact: true})
	o.WithoutAuth = true
	f, m := found(t, open(t, s), o)
	if r := f.Snapshot; r.EmptyRows != 1 || r.LostLeases != 1 || r.Users != 1 || f.Revision != 1000 || f.CompactRevision != 1000 || f.Keys != 2 {
		t.Errorf("%+v", f)
	}
	if keys, ok := m.LeaseKeys(6); !ok || len(keys) != 1 || keys[0] != "b" || m.Leases()[1].TTL < 1<<32 {
		t.Errorf("the lost lease has %q; all: %v", keys, m.Leases())
	}

	empty, _ := found(t, open(t, fakesnapshot.New()), options(1, convert.Revisions{Exact: true}))
	if empty.Revision != 1 || empty.CompactRevision != -1 || empty.Keys != 0 {
		t.Errorf("without keys: %+v", empty)
	}
}

// TestRefusals: what is no whole snapshot is refused, and what is refused has made no member.
func TestRefusals(t *testing.T) {
	s := fakesnapshot.New()
	s.Put(&mvccpb.KeyValue{Key: []byte("a"), Value: make([]byte, 20_000), CreateRevision: 2, ModRevision: 2, Version: 1})
	whole, err := s.Encode()
	if err != nil {
		t.Fatal(err)
	}
	flipped := func(at int) []byte { b := bytes.Clone(whole); b[at] ^= 1; return b }
	version := bytes.Clone(whole)
	version[16+4]++
	for _, tc := range []struct {
		name    string
		content []byte
		want    error
		anyway  error // with --skip-hash-check
	}{
		{"whole", whole, nil, nil},
		{"nothing", nil, convert.ErrNoSnapshot, convert.ErrNoSnapshot},
		{"text", []byte(strings.Repeat("no snapshot\n", 1000)), convert.ErrNoSnapshot, convert.ErrNoSnapshot},
		{"half", whole[:len(whole)/2], convert.ErrCutOff, convert.ErrCutOff},
		{"half, as if with a checksum", whole[:12*512+32], convert.ErrCutOff, convert.ErrCutOff},
		{"half of the checksum", whole[:len(whole)-16], convert.ErrCutOff, convert.ErrCutOff},
		{"no checksum", whole[:len(whole)-32], convert.ErrNoSum, nil},
		{"a bit in a value", flipped(bytes.LastIndex(whole, make([]byte, 8000)) + 4000), convert.ErrWrongSum, nil},
		{"another checksum", flipped(len(whole) - 1), convert.ErrWrongSum, nil},
		{"a later bbolt", version, convert.ErrNewFormat, convert.ErrNewFormat},
	} {
		if _, err := openBytes(t, tc.content, false); !errors.Is(err, tc.want) {
			t.Errorf("%s: %v, want %v", tc.name, err, tc.want)
		}
		if _, err := openBytes(t, tc.content, true); !errors.Is(err, tc.anyway) {
			t.Errorf("%s, all the same: %v, want %v", tc.name, err, tc.anyway)
		}
	}

	for _, tc := range []struct {
		name   string
		change func(s fakesnapshot.Content)
		want   error
	}{
		{"a bbolt file of another program", func(s fakesnapshot.Content) { delete(s, "meta") }, convert.ErrNoSnapshot},
		{"etcd 3.8", func(s fakesnapshot.Content) { s["meta"]["storageVersion"] = []byte("3.8.0") }, convert.ErrNewFormat},
		{"etcd 4.0", func(s fakesnapshot.Content) { s["meta"]["storageVersion"] = []byte("4.0.0") }, convert.ErrNewFormat},
		{"a row that is none", func(s fakesnapshot.Content) { s["key"]["x"] = []byte("y") }, backend.ErrDamaged},
		{"a pair that is none", func(s fakesnapshot.Content) { s["key"][fakesnapshot.RevisionKey(9, 0)] = []byte{0xff} }, backend.ErrDamaged},
		{"our own row, damaged", func(s fakesnapshot.Content) {
			s["key"][fakesnapshot.RevisionKey(9, 0)] = append([]byte{1<<3 | 2, 1, 'a', 2 << 3, 9, 3 << 3, 9, 4 << 3, 1}, 0x7d, 1, 2, 3, 4)
		}, backend.ErrDamaged},
		{"a key whose history has a gap", func(s fakesnapshot.Content) {
			s.Put(&mvccpb.KeyValue{Key: []byte("a"), CreateRevision: 2, ModRevision: 9, Version: 7})
		}, backend.ErrDamaged},
		{"a key that begins twice", func(s fakesnapshot.Content) {
			s.Put(&mvccpb.KeyValue{Key: []byte("a"), CreateRevision: 9, ModRevision: 9, Version: 1})
		}, backend.ErrDamaged},
		{"a key that is deleted twice", func(s fakesnapshot.Content) {
			s["key"][fakesnapshot.RevisionKey(8, 0)+"t"] = []byte{1<<3 | 2, 1, 'a'}
			s["key"][fakesnapshot.RevisionKey(9, 0)+"t"] = []byte{1<<3 | 2, 1, 'a'}
		}, backend.ErrDamaged},
		{"a pair of another revision", func(s fakesnapshot.Content) {
			s["key"][fakesnapshot.RevisionKey(9, 0)] = s["key"][fakesnapshot.RevisionKey(2, 0)]
		}, backend.ErrDamaged},
		{"a revision that leaves no room", func(s fakesnapshot.Content) {
			s.Put(&mvccpb.KeyValue{Key: []byte("b"), CreateRevision: 1 << 62, ModRevision: 1 << 62, Version: 1})
		}, convert.ErrTooHigh},
		{"a lease that is none", func(s fakesnapshot.Content) {
			s["lease"][string(binary.BigEndian.AppendUint64(nil, 3))] = []byte{1 << 3, 4}
		}, backend.ErrDamaged},
	} {
		changed := fakesnapshot.New()
		changed.Put(&mvccpb.KeyValue{Key: []byte("a"), CreateRevision: 2, ModRevision: 2, Version: 1})
		tc.change(changed)
		to := memfs.New(1, t.TempDir())
		if _, err := open(t, changed).Found([]env.FS{to}, alone(1), options(1, convert.Revisions{})); !errors.Is(err, tc.want) {
			t.Errorf("%s: %v, want %v", tc.name, err, tc.want)
		}
		if err := try(t, changed); !errors.Is(err, tc.want) {
			t.Errorf("%s, tried: %v, want %v", tc.name, err, tc.want)
		}
		if _, err := wal.LoadIdentity(to); err == nil {
			t.Errorf("%s: there is an identity", tc.name)
		}
	}
}

// TestRottenFiles reads files that are damaged anywhere, as --skip-hash-check allows, and as a damaged server sends them. Whatever is wrong
// is an error, or harmless; and what a dry run takes can be restored.
func TestRottenFiles(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 0))
	_, db, leases := history(t, random)
	content := asSnapshot(t, db, false)
	for _, id := range leases {
		content.Lease(id, 60*id)
	}
	whole, err := content.Encode()
	if err != nil {
		t.Fatal(err)
	}
	refused := 0
	for i := range 200 {
		b := bytes.Clone(whole)
		at := random.IntN(len(b) - 4096)
		if i%2 == 0 { // where bbolt keeps what its pages are
			at = at/4096*4096 + random.IntN(64)
		}
		b[at] ^= byte(1 + random.IntN(255))
		_, errTried := convert.Try(bytes.NewReader(b), nil)
		source, err := openBytes(t, b, true)
		if err == nil {
			_, errStatus := source.Status()
			if (errStatus == nil) != (errTried == nil) {
				t.Errorf("damaged at %d: the status is %v, a dry run says %v", at, errStatus, errTried)
			}
			_, err = source.Found([]env.FS{memfs.New(1, t.TempDir())}, alone(1), options(1, convert.Revisions{}))
		}
		if err != nil && errTried == nil {
			t.Errorf("damaged at %d: a dry run says nothing, but %v", at, err)
		}
		if err != nil {
			refused++
		}
	}
	if refused < 20 {
		t.Errorf("only %d of 200 were refused", refused)
	}
}

// TestInterrupted dies at every file operation: what it leaves is no member's directory, or a whole one.
func TestInterrupted(t *testing.T) {
	s := fakesnapshot.New()
	s.Put(&mvccpb.KeyValue{Key: []byte("a"), Value: []byte("1"), CreateRevision: 2, ModRevision: 2, Version: 1})
	source := open(t, s)
	complete := 0
	for at := 1; ; at++ {
		to, left := memfs.New(2, t.TempDir()), at
		to.SetHook(func(op memfs.Op) error {
			if left--; left == 0 {
				panic(memfs.Crash{Op: op})
			}
			return nil
		})
		crashed, err := memfs.Catch(func() error {
			_, err := source.Found([]env.FS{to}, alone(1), options(1, convert.Revisions{}))
			return err
		})
		if !crashed {
			if err != nil {
				t.Fatal(err)
			}
			break
		}
		after := to.ProcessCrash()
		if _, err := wal.LoadIdentity(after); err == nil {
			complete++
			if report, err := check.Run(after, check.Options{Dir: "DIR"}); err != nil || report.Damaged() {
				t.Fatalf("operation %d: with an identity, but %v, %+v", at, err, report.Findings)
			}
		}
	}
	if complete == 0 {
		t.Error("no crash came after the identity was written")
	}
}

func TestStatus(t *testing.T) {
	s := fakesnapshot.New()
	s.Put(&mvccpb.KeyValue{Key: []byte("a"), Value: []byte("1"), CreateRevision: 2, ModRevision: 7, Version: 3})
	status, err := open(t, s).Status()
	if err != nil || status.Revision != 7 || status.TotalKey != 1 || status.Version != "3.7.0" || status.TotalSize%4096 != 0 ||
		status.Hash == 0 {
		t.Errorf("%+v, %v", status, err)
	}
	s["meta"]["scheduledCompactRev"] = []byte(fakesnapshot.RevisionKey(9, 0))
	if status, err := open(t, s).Status(); err != nil || status.Revision != 9 {
		t.Errorf("compacted at 9: %+v, %v", status, err)
	}
}
