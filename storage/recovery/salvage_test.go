package recovery_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/internal/sim/sample"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/recovery"
)

var salvaging = recovery.Scope{Salvage: true}

// salvageHistory has a transaction for each revision from 2 on. A key without a value is deleted. The names differ in single bits, k0 and
// k1 have the same creation revision, and the last transaction is only in the WAL.
var salvageHistory = []string{"k0=a k1=b", "k0=c", "k2=d", "k2", "k3=e", "k3", "k3=f", "k0=g", "tail=h"}

// salvageSample returns a member whose WAL begins after its state.
func salvageSample(t *testing.T) *memfs.FS { return sampleOf(t, salvageHistory) }

func sampleOf(t *testing.T, history []string) *memfs.FS {
	var entries []*raftpb.Entry
	for i, changes := range history {
		txn := &pb.TxnRequest{}
		for change := range strings.FieldsSeq(changes) {
			key, value, isPut := bytes.Cut([]byte(change), []byte("="))
			op := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}}
			if isPut {
				op.Request = &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value}}
			}
			txn.Success = append(txn.Success, op)
		}
		request, err := proto.Marshal(&pb.InternalRaftRequest{Txn: txn})
		must(t, err)
		index := uint64(sample.FirstIndex + i)
		command := apply.Command{ID: apply.RequestID{Member: sample.MemberID, Epoch: 1, Counter: index}, Request: request}
		entries = append(entries, &raftpb.Entry{Index: &index, Term: new(uint64(sample.Term)), Data: apply.EncodeBatch([]apply.Command{command})})
	}
	f := memfs.New(1, t.TempDir())
	must(t, sample.MakeWith(f, sample.Config{Members: 1, Flushed: len(entries) - 1}, entries))
	cutWAL(uint64(len(entries)), sample.Term, uint64(len(entries)+1))(t, f)
	return f
}

// rowsOf returns the rows of a bucket as the file has them: the key, followed by the value.
func rowsOf(t *testing.T, f *memfs.FS, bucket []byte) (rows [][]byte) {
	db, err := backend.OpenReadOnly(f, datadir.State)
	must(t, err)
	defer db.Close()
	must(t, db.Read(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucket).ForEach(func(k, v []byte) error {
			rows = append(rows, append(bytes.Clone(k), v...))
			return nil
		})
	}))
	return rows
}

// flipInRow flips a bit in every copy of a row.
func flipInRow(t *testing.T, f *memfs.FS, file, row []byte, at int, mask byte) {
	flipped := bytes.Clone(row)
	flipped[at] ^= mask
	must(t, os.WriteFile(f.MapPath(firstFile), bytes.ReplaceAll(file, row, flipped), 0o600))
}

// valuesOf verifies a state, and returns its keys.
func valuesOf(t *testing.T, f *memfs.FS) map[string]string {
	db, err := backend.OpenReadOnly(f, datadir.State)
	must(t, err)
	defer db.Close()
	must(t, apply.Verify(db, 0))
	store, err := mvcc.Open(db, mvcc.Recent{})
	must(t, err)
	all, err := store.View().Range([]byte{0}, []byte{0xff}, mvcc.RangeOptions{})
	must(t, err)
	values := map[string]string{}
	for _, kv := range all.KVs {
		values[string(kv.Key)] = string(kv.Value)
	}
	return values
}

// salvageAndCompare checks that the result differs from the true data only as the plan says: by the dropped keys, the omitted entry, and
// at most one key for each unconfirmed row.
func salvageAndCompare(t *testing.T, s *recovery.Source) {
	defer s.Close()
	p, got := s.Plan(), valuesOf(t, runRaised(t, s))
	want, doubts := map[string]string{"k0": "g", "k1": "b", "k3": "f"}, 0
	if p.Omitted == nil {
		want["tail"] = "h"
	}
	for _, r := range p.CorruptRows {
		if r.Dropped {
			delete(want, string(r.Key))
		}
		if !r.Confirmed {
			doubts++
		}
	}
	both := maps.Clone(got)
	maps.Copy(both, want)
	maps.DeleteFunc(both, func(key, _ string) bool { return got[key] == want[key] })
	if len(both) > doubts || len(p.CorruptRows) == 0 || p.Fallback != "" {
		t.Errorf("got %v, want %v after the plan %+v", got, want, p)
	}
}

func TestSalvage(t *testing.T) {
	// Offsets in a row with a name of two bytes.
	const keyTag, name, deletedName, valueLength, value = 17, 20, 21, 28, 29
	for title, tc := range map[string]struct {
		rows    []int
		at      int
		want    string // revision, key, confirmed, dropped
		replays bool
	}{
		"first value":           {[]int{0}, value, "2 k0 true false;", true},
		"superseded value":      {[]int{2}, value, "3 k0 true false;", true},
		"superseded length":     {[]int{2}, valueLength, "3 k0 true false;", true},
		"name of a sibling":     {[]int{2}, name, "3 k0 true false;", true},
		"name of a deleted key": {[]int{4}, deletedName, "5 k2 true false;", true},
		"current value":         {[]int{8}, value, "9 k0 true true;", false},
		"current name":          {[]int{8}, name, "9 k0 true true;", false},
		"only value":            {[]int{1}, value, "2 k1 false true;", false},
		"unreadable name":       {[]int{2}, keyTag, "3  false false;", false},
		"several":               {[]int{0, 7, 8}, value, "2 k0 true false;8 k3 false true;9 k0 true true;", false},
	} {
		t.Run(title, func(t *testing.T) {
			f := salvageSample(t)
			rows := rowsOf(t, f, backend.Key)
			for _, i := range tc.rows {
				flipInRow(t, f, f.Peek(firstFile), rows[i], tc.at, 1)
			}
			quarantine("wrong checksum")(t, f)
			before := f.Peek(firstFile)
			if _, err := recovery.Open(f); !errors.Is(err, recovery.ErrStateUnusable) {
				t.Errorf("without a salvage, as for --force-new-cluster: %v", err)
			}
			s, err := salvaging.Open(f)
			must(t, err)
			p, got := s.Plan(), ""
			for _, r := range p.CorruptRows {
				got += fmt.Sprintf("%d %s %t %t;", r.Revision, r.Key, r.Confirmed, r.Dropped)
			}
			if replays := p.Omitted == nil; got != tc.want || replays != tc.replays {
				t.Errorf("rows %q, replays the WAL: %t; want %q, %t", got, replays, tc.want, tc.replays)
			}
			if _, err := s.Run(nil, p.Token, recovery.Options{}); !errors.Is(err, recovery.ErrMustRaise) {
				t.Errorf("without a raised revision: %v", err)
			}
			salvageAndCompare(t, s)
			if !bytes.Equal(f.Peek(firstFile), before) {
				t.Error("the source has changed")
			}
		})
	}
}

// Any creation continues a deleted key, and any deletion a live key, so neither confirms a name.
func TestSalvageOfANameThatBecomesAnotherKey(t *testing.T) {
	const name, deletedName, checksum = 20, 21, 24
	for history, flips := range map[string][]int{"k0=a,k0,k1=b": {name}, "k0=a,k1=b,k1": {deletedName, checksum}} {
		f := sampleOf(t, strings.Split(history+",tail=c", ","))
		for _, at := range flips {
			flipInRow(t, f, f.Peek(firstFile), rowsOf(t, f, backend.Key)[2], at, 1)
		}
		s, err := salvaging.Open(f)
		must(t, err)
		if r := s.Plan().CorruptRows[0]; string(r.Key) != "k0" || r.Confirmed || !r.Dropped {
			t.Errorf("%s: got %+v, want k0 unconfirmed and dropped", history, r)
		}
		must(t, s.Close())
	}
}

func TestSalvageOfEveryByte(t *testing.T) {
	const revisionBytes = 17 // a flip in these can break the order of the page tree
	f := salvageSample(t)
	file := f.Peek(firstFile)
	for i, row := range rowsOf(t, f, backend.Key) {
		for at := range row {
			t.Run(fmt.Sprintf("row %d byte %d", i, at), func(t *testing.T) {
				flipInRow(t, f, file, row, at, 1<<((i+at)%8))
				s, err := salvaging.Open(f)
				if at < revisionBytes && errors.Is(err, recovery.ErrStateUnusable) {
					return
				}
				must(t, err)
				salvageAndCompare(t, s)
			})
		}
	}
}

// Every case has a corrupt row. A salvage is not the remedy if there is a better one, or if other data would have to be guessed.
func TestNoSalvage(t *testing.T) {
	corruptRow, compacted := spoil(firstFile, 15), cutWAL(51, 3, 61)
	corrupt := func(bucket []byte) fault {
		return func(t *testing.T, f *memfs.FS) {
			row := rowsOf(t, f, bucket)[0]
			flipInRow(t, f, f.Peek(firstFile), row, len(row)-1, 1)
		}
	}
	missingRow := func(t *testing.T, f *memfs.FS) {
		var b backend.Batch
		b.Delete(backend.Key, rowsOf(t, f, backend.Key)[0][:17])
		db, err := backend.Open(f, datadir.State, smallBackend)
		must(t, err)
		must(t, errors.Join(db.Commit(&b), db.Close()))
	}
	for name, faults := range map[string][]fault{
		"complete WAL": {corruptRow},
		"WAL with gap": {corruptRow, cutWAL(52, 3, 61)},
		"diverged":     {corruptRow, compacted, quarantine("the history hash is 1, the majority has 2")},
		"lease":        {corruptRow, compacted, corrupt(backend.Lease)},
		"member":       {corruptRow, compacted, corrupt(backend.Members)},
		"metadata":     {corruptRow, compacted, corrupt(backend.Meta)},
		"missing row":  {corruptRow, compacted, missingRow},
	} {
		f, _ := twoCommits(t)
		for _, inject := range faults {
			inject(t, f)
		}
		if _, err := salvaging.Open(f); !errors.Is(err, recovery.ErrStateUnusable) {
			t.Errorf("%s: got %v, want a refusal", name, err)
		}
	}
	f, _ := twoCommits(t)
	spoil(firstFile, 45)(t, f)
	cutWAL(41, 3, 61)(t, f)
	s, err := salvaging.Open(f)
	must(t, err)
	defer s.Close()
	if p := s.Plan(); p.Fallback == "" || p.CorruptRows != nil {
		t.Errorf("with an intact previous commit: %+v", p)
	}
}
