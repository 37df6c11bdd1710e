package convert_test

import (
	"errors"
	"io"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// records are changes after a snapshot.
type records []chain.Record

func (r *records) Read() (next chain.Record, err error) {
	if len(*r) == 0 {
		return next, io.EOF
	}
	next, *r = (*r)[0], (*r)[1:]
	return next, nil
}

func change(events ...*mvccpb.Event) chain.Record {
	return chain.Record{Revision: &pb.WatchResponse{Events: events}}
}

func put(key string, created, revision, version, lease int64) *mvccpb.Event {
	return &mvccpb.Event{Kv: &mvccpb.KeyValue{
		Key: []byte(key), Value: []byte("v"), CreateRevision: created, ModRevision: revision, Version: version, Lease: lease,
	}}
}

func deleted(key string, revision int64) *mvccpb.Event {
	return &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte(key), ModRevision: revision}}
}

func granted(id, ttl int64) chain.Record {
	return chain.Record{Lease: &pb.LeaseGrantRequest{ID: id, TTL: ttl}}
}

// before is a snapshot at revision 2, which has the key a and a lease.
func before() fakesnapshot.Content {
	s := fakesnapshot.New()
	s.Put(put("a", 2, 2, 1, 7).Kv)
	s.Lease(7, 100)
	return s
}

func later(r ...chain.Record) convert.Options {
	o := options(1, convert.Revisions{Exact: true})
	o.Later = func(int64) (convert.Changes, error) { return (*records)(&r), nil }
	return o
}

func TestLater(t *testing.T) {
	changes := []chain.Record{
		granted(7, 5), // it is there: its time to live stays
		granted(8, 60),
		change(put("b", 3, 3, 1, 8), put("a", 2, 3, 2, 0)),
		change(put("c", 4, 4, 1, 0), deleted("c", 4)), // as nested transactions do
		change(deleted("a", 5), put("a", 5, 5, 1, 7)),
		change(deleted("b", 6)),
	}
	repeats(t, "sound changes", changes...)
	f, m := found(t, open(t, before()), later(changes...))
	if f.Revision != 6 || f.Snapshot.Revision != 2 || f.Keys != 1 || f.Leases != 2 {
		t.Errorf("%+v", f)
	}
	for id, ttl := range map[int64]int64{7: 100, 8: 60} {
		keys, ok := m.LeaseKeys(id)
		if !ok || len(keys) != map[int64]int{7: 1}[id] {
			t.Errorf("lease %d has %q, %t", id, keys, ok)
		}
		for _, l := range m.Leases() {
			if l.ID == id && l.TTL != ttl {
				t.Errorf("lease %d of %d s, want %d", id, l.TTL, ttl)
			}
		}
	}
}

// TestLaterDoesNotFollow has changes that a source with this snapshot cannot have made.
func TestLaterDoesNotFollow(t *testing.T) {
	sound := change(put("b", 3, 3, 1, 0))
	for what, wrong := range map[string]chain.Record{
		"version":             change(put("a", 2, 4, 3, 0)),
		"create revision":     change(put("a", 4, 4, 2, 0)),
		"revision":            change(put("c", 5, 5, 1, 0)),
		"no such key":         change(deleted("c", 4)),
		"one of two":          change(deleted("a", 4), deleted("a", 4)),
		"unknown lease":       change(put("c", 4, 4, 1, 9)),
		"lease without an id": granted(0, 60),
	} {
		_, err := open(t, before()).Found([]env.FS{memfs.New(1, t.TempDir())}, alone(1), later(sound, wrong))
		var broken *convert.BrokenError
		if !errors.As(err, &broken) || broken.Last != 3 {
			t.Errorf("%s: %v", what, err)
		}
		repeats(t, what, sound, wrong)
	}
}
