package kubeload

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/test/bench/h2"
)

// Responses are scanned in place instead of being decoded, because the client shares its CPUs with the members. An embedded message that is
// malformed lacks fields, which the checks then report.

const (
	rangeMethod   = "/etcdserverpb.KV/Range"
	txnMethod     = "/etcdserverpb.KV/Txn"
	compactMethod = "/etcdserverpb.KV/Compact"
	watchMethod   = "/etcdserverpb.Watch/Watch"
	grantMethod   = "/etcdserverpb.Lease/LeaseGrant"
	revokeMethod  = "/etcdserverpb.Lease/LeaseRevoke"
)

func encode(b []byte, m proto.Message) []byte {
	b, err := proto.MarshalOptions{}.MarshalAppend(b, m)
	if err != nil {
		panic(err) // the messages of this package always encode
	}
	return b
}

// ignored is a response whose content does not matter.
type ignored struct{}

func (ignored) Scan([]byte) error { return nil }

// headerRevision returns the revision of a ResponseHeader.
func headerRevision(header []byte) (revision int64) {
	_ = h2.Fields(header, func(field protowire.Number, number uint64, _ []byte) {
		if field == 3 {
			revision = int64(number)
		}
	})
	return revision
}

// keyValue is a KeyValue. Its slices point into the response.
type keyValue struct {
	key, value []byte
	revision   int64 // mod_revision
}

func scanKeyValue(b []byte) (kv keyValue) {
	_ = h2.Fields(b, func(field protowire.Number, number uint64, bytes []byte) {
		switch field {
		case 1:
			kv.key = bytes
		case 3:
			kv.revision = int64(number)
		case 5:
			kv.value = bytes
		}
	})
	return kv
}

func (kv keyValue) stored() stored { return stored{kv.revision, checksum(kv.value)} }

// page is a RangeResponse.
type page struct {
	visit           func(keyValue) // may be nil
	revision, count int64
	more            bool
}

func (p *page) Scan(b []byte) error {
	*p = page{visit: p.visit}
	return h2.Fields(b, func(field protowire.Number, number uint64, bytes []byte) {
		switch field {
		case 1:
			p.revision = headerRevision(bytes)
		case 2:
			if p.visit != nil {
				p.visit(scanKeyValue(bytes))
			}
		case 3:
			p.more = number != 0
		case 4:
			p.count = int64(number)
		}
	})
}

// txnResponse is the TxnResponse to a write.
type txnResponse struct {
	succeeded bool
	revision  int64
	found     stored // by the read after a failed comparison
}

func (r *txnResponse) Scan(b []byte) error {
	return h2.Fields(b, func(field protowire.Number, number uint64, bytes []byte) {
		switch field {
		case 1:
			r.revision = headerRevision(bytes)
		case 2:
			r.succeeded = number != 0
		case 3:
			_ = h2.Fields(bytes, func(field protowire.Number, _ uint64, bytes []byte) {
				if field == 1 { // response_range
					read := page{visit: func(kv keyValue) { r.found = kv.stored() }}
					_ = read.Scan(bytes)
				}
			})
		}
	})
}

// grantResponse is a LeaseGrantResponse.
type grantResponse struct{ id int64 }

func (r *grantResponse) Scan(b []byte) error {
	err := h2.Fields(b, func(field protowire.Number, number uint64, _ []byte) {
		if field == 2 {
			r.id = int64(number)
		}
	})
	if err == nil && r.id == 0 {
		return errors.New("the response has no lease ID")
	}
	return err
}

// scanWatchResponse calls receive for each event of a WatchResponse. A response that cancels the watch is an error.
func scanWatchResponse(b []byte, receive func(deleted bool, kv, previous keyValue)) (created bool, err error) {
	var canceled bool
	var compacted uint64
	var reason []byte
	err = h2.Fields(b, func(field protowire.Number, number uint64, bytes []byte) {
		switch field {
		case 3:
			created = number != 0
		case 4:
			canceled = number != 0
		case 5:
			compacted = number
		case 6:
			reason = bytes
		case 11:
			receive(scanEvent(bytes))
		}
	})
	if err == nil && canceled {
		err = fmt.Errorf("the watch was canceled (reason %q, compact revision %d)", reason, compacted)
	}
	return created, err
}

func scanEvent(b []byte) (deleted bool, kv, previous keyValue) {
	_ = h2.Fields(b, func(field protowire.Number, number uint64, bytes []byte) {
		switch field {
		case 1:
			deleted = number != 0
		case 2:
			kv = scanKeyValue(bytes)
		case 3:
			previous = scanKeyValue(bytes)
		}
	})
	return deleted, kv, previous
}
