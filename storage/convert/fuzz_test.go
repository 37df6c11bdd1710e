package convert_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// The operations of a script for snapshotOf. Each has three arguments: a key, and two numbers x and y.
const (
	opPut          = iota // the next version of the key, with lease x if that is not 0
	opPutAny              // a version with create revision x and version y
	opDelete              // a tombstone
	opEmptyRow            // a row without a value
	opRawRow              // a row whose value is the raw bytes; a tombstone if x is odd
	opRawKey              // a row whose key is the raw bytes
	opLease               // lease x with TTL y
	opRawLease            // lease x, whose record is the raw bytes
	opCompacted           // compaction record number y, at revision x
	opRawMeta             // meta record number y, whose value is the raw bytes
	opJump                // the next revision is x << y higher
	opSameRevision        // the next row shares the revision of the previous row
	opCount
)

// snapshotOf builds a snapshot from a script. Random scripts give mostly valid histories with a few defects.
func snapshotOf(script, raw []byte) fakesnapshot.Content {
	s, live := fakesnapshot.New(), map[string]*mvccpb.KeyValue{}
	metaKeys := []string{"scheduledCompactRev", "finishedCompactRev", "storageVersion", "currentRev"}
	revision, sub := int64(1), int64(0)
	addRow := func(value []byte, suffix string) {
		revision, sub = revision+1, sub+1
		s["key"][fakesnapshot.RevisionKey(revision, sub)+suffix] = value
	}
	for op := range slices.Chunk(script[:min(len(script)/4, 64)*4], 4) {
		key, x, y := string('a'+rune(op[1]%4)), int64(op[2]), int64(op[3])
		kv := &mvccpb.KeyValue{Key: []byte(key), CreateRevision: revision + 1, ModRevision: revision + 1, Version: 1}
		switch op[0] % opCount {
		case opPut:
			if old := live[key]; old != nil {
				kv.CreateRevision, kv.Version = old.CreateRevision, old.Version+1
			}
			kv.Lease, live[key] = x, kv
			addRow(marshal(kv), "")
		case opPutAny:
			kv.CreateRevision, kv.Version, live[key] = x, y, kv
			addRow(marshal(kv), "")
		case opDelete:
			delete(live, key)
			addRow(marshal(&mvccpb.KeyValue{Key: kv.Key}), "t")
		case opEmptyRow:
			addRow(nil, "")
		case opRawRow:
			addRow(raw, "t"[:x%2])
		case opRawKey:
			if len(raw) > 0 && len(raw) < 100 {
				s["key"][string(raw)] = marshal(kv)
			}
		case opLease:
			s.Lease(x, y)
		case opRawLease:
			s["lease"][string(binary.BigEndian.AppendUint64(nil, uint64(x)))] = raw
		case opCompacted:
			s["meta"][metaKeys[y%2]] = []byte(fakesnapshot.RevisionKey(x, 0))
		case opRawMeta:
			s["meta"][metaKeys[y%4]] = raw
		case opJump:
			revision += x << (y % 64)
		case opSameRevision:
			revision--
		}
	}
	return s
}

func marshal(kv *mvccpb.KeyValue) []byte {
	b, err := proto.Marshal(kv)
	if err != nil {
		panic(err)
	}
	return b
}

// FuzzDryRunMatchesRestore checks that the two readers of snapshot files accept the same contents, and agree on the revision and the key
// count. The dry run reads the pages itself and builds no index; the restore reads through bbolt. TestRottenFiles covers corrupt pages.
func FuzzDryRunMatchesRestore(f *testing.F) {
	history := []byte{opPut, 0, 0, 0, opPut, 0, 7, 0, opLease, 0, 7, 60, opSameRevision, 0, 0, 0, opPut, 1, 0, 0, opDelete, 0, 0, 0}
	for op := range byte(opCount) {
		f.Add(append(slices.Clone(history), op, 0, 3, 1), []byte{0xff})
		f.Add(append(slices.Clone(history), op, 1, 0, 2, opPut, 1, 0, 0), []byte("3.8.0"))
	}
	f.Add([]byte{opJump, 0, 1, 62, opPut, 0, 0, 0}, []byte{})
	f.Fuzz(func(t *testing.T, script, raw []byte) {
		file, err := snapshotOf(script, raw).Encode()
		if err != nil {
			t.Fatal(err)
		}
		dry, dryErr := convert.Check(bytes.NewReader(file), int64(len(file)))
		if dryErr == nil {
			dryErr = dry.Known()
		}
		var restored convert.Founded
		source, err := openBytes(t, file, false)
		if err == nil {
			restored, err = source.Found([]env.FS{memfs.New(1, t.TempDir())}, alone(1), options(1, convert.Revisions{}))
		}
		switch {
		case (dryErr == nil) != (err == nil):
			t.Errorf("dry run: %v; restore: %v", dryErr, err)
		case err == nil && (dry.Revision() != restored.Snapshot.Revision || dry.Keys() != restored.Keys):
			t.Errorf("dry run: revision %d, %d keys; restore: revision %d, %d keys",
				dry.Revision(), dry.Keys(), restored.Snapshot.Revision, restored.Keys)
		}
	})
}
