// Package fakesnapshot makes snapshots as etcd writes and sends them, for tests of what reads them. It has nothing of the
// product's code.
package fakesnapshot

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// Content is what a file holds: records by bucket and key.
type Content map[string]map[string][]byte

// New returns the content of an etcd 3.7 that has seen these changes. Changes with the same revision are those of one transaction.
func New(changes ...*mvccpb.Event) Content {
	s := Content{}
	for _, name := range []string{
		"key", "meta", "lease", "auth", "authUsers", "authRoles", "members", "members_removed", "cluster", "alarm",
	} {
		s[name] = map[string][]byte{}
	}
	s["meta"]["consistent_index"] = binary.BigEndian.AppendUint64(nil, 4711)
	s["meta"]["term"] = binary.BigEndian.AppendUint64(nil, 12)
	s["meta"]["confState"] = []byte(`{"voters":[10276657743932975437],"auto_leave":false}`)
	s["meta"]["storageVersion"] = []byte("3.7.0")
	s["members"]["8e9e05c52164694d"] = []byte(`{"id":10276657743932975437,"peerURLs":["http://localhost:2380"],"name":"default"}`)
	s["cluster"]["clusterVersion"] = []byte("3.7.0")
	var revision, place int64
	for _, e := range changes {
		if place++; e.Kv.ModRevision != revision {
			revision, place = e.Kv.ModRevision, 0
		}
		if row := RevisionKey(revision, place); e.Type == mvccpb.Event_DELETE {
			s.add(row+"t", &mvccpb.KeyValue{Key: e.Kv.Key})
		} else {
			s.add(row, e.Kv)
		}
	}
	return s
}

// Put adds the pair of a put.
func (s Content) Put(kv *mvccpb.KeyValue) { s.add(RevisionKey(kv.ModRevision, 0), kv) }

func (s Content) add(row string, kv *mvccpb.KeyValue) {
	b, err := proto.Marshal(kv)
	if err != nil {
		panic(err) // it is made by a test
	}
	s["key"][row] = b
}

// Lease adds a lease that has run for a while.
func (s Content) Lease(id, ttl int64) {
	b := binary.AppendUvarint([]byte{1 << 3}, uint64(id))
	b = binary.AppendUvarint(append(b, 2<<3), uint64(ttl))
	b = binary.AppendUvarint(append(b, 3<<3), uint64(max(1, ttl/2)))
	s["lease"][string(binary.BigEndian.AppendUint64(nil, uint64(id)))] = b
}

// Rot adds rows of a damaged server. It only shows when they are compared: the second one is not the next version of its key.
func (s Content) Rot() {
	s.Put(&mvccpb.KeyValue{Key: []byte("rotten"), CreateRevision: 1 << 20, ModRevision: 1 << 20, Version: 1})
	s.Put(&mvccpb.KeyValue{Key: []byte("rotten"), CreateRevision: 1 << 20, ModRevision: 1<<20 + 1, Version: 3})
}

// RevisionKey is the key of a row.
func RevisionKey(main, sub int64) string {
	b := append(binary.BigEndian.AppendUint64(nil, uint64(main)), '_')
	return string(binary.BigEndian.AppendUint64(b, uint64(sub)))
}

// Encode returns the file, with its SHA-256 at the end.
func (s Content) Encode() ([]byte, error) {
	dir, err := os.MkdirTemp("", "snapshot-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	db, err := bbolt.Open(filepath.Join(dir, "db"), 0o600, &bbolt.Options{NoSync: true, PageSize: 4096})
	if err != nil {
		return nil, err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for name, records := range s {
			bucket, err := tx.CreateBucket([]byte(name))
			if err != nil {
				return fmt.Errorf("create bucket %s: %w", name, err)
			}
			for k, v := range records {
				if err := bucket.Put([]byte(k), v); err != nil {
					return fmt.Errorf("put %q: %w", k, err)
				}
			}
		}
		return nil
	})
	var file bytes.Buffer
	if err == nil {
		err = db.View(func(tx *bbolt.Tx) error { _, err := tx.WriteTo(&file); return err })
	}
	if err := errors.Join(err, db.Close()); err != nil {
		return nil, err
	}
	sum := sha256.Sum256(file.Bytes())
	return append(file.Bytes(), sum[:]...), nil
}

// Write writes the file.
func (s Content) Write(name string) error {
	b, err := s.Encode()
	if err != nil {
		return err
	}
	return os.WriteFile(name, b, 0o600)
}

// partBytes is how much of a file a message has.
const partBytes = 32 << 10

// Messages are those in which etcd sends a file that has its SHA-256 at the end.
func Messages(file []byte) (messages []*pb.SnapshotResponse) {
	content, sum := file[:len(file)-sha256.Size], file[len(file)-sha256.Size:]
	for len(content) > 0 {
		n := min(len(content), partBytes)
		messages = append(messages, &pb.SnapshotResponse{RemainingBytes: uint64(len(content) - n), Blob: content[:n], Version: "3.7.0"})
		content = content[n:]
	}
	return append(messages, &pb.SnapshotResponse{Blob: sum, Version: "3.7.0"})
}
