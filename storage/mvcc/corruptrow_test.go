package mvcc

import (
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Package recovery tests the salvage as a whole, with uncompressed rows.
func TestFieldsOfCorruptCompressedRow(t *testing.T) {
	rowKey := appendRevisionKey(nil, Revision{Main: 300}, false)
	kv := &mvccpb.KeyValue{Key: []byte("key"), CreateRevision: 200, ModRevision: 300, Version: 2, Lease: 7, Value: make([]byte, 64<<10)}
	stored := appendCompressedRow(nil, rowKey, &Event{KV: kv})
	for size := range stored {
		if readStoredRow(rowKey, stored[:size]).intact {
			t.Errorf("the first %d bytes count as intact", size)
		}
	}
	stored[len(stored)-checksumBytes-1] ^= 1
	r := readStoredRow(rowKey, stored)
	if !isCompressed(stored) || r.intact || string(r.kv.Key) != "key" || !continues(&item{created: 200, version: 1}, r.row, &r.kv) {
		t.Errorf("read %v from %x, intact: %t", &r.kv, stored, r.intact)
	}
}
