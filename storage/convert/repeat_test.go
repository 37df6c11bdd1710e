package convert_test

import (
	"errors"
	"fmt"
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

func TestLaterLeases(t *testing.T) {
	ended := func(id int64) chain.Record {
		r := granted(id, 60)
		r.GuessedTTL = true
		return r
	}
	emptied, reused := change(deleted("a", 3)), change(put("b", 4, 4, 1, 7))
	for name, c := range map[string]struct {
		changes records
		want    string // IDs and TTLs
		guessed int
	}{
		"last key deleted":             {records{ended(7), emptied}, "", 0},
		"snapshot lease, no record":    {records{emptied}, "7:100 ", 0},
		"last key overwritten":         {records{ended(7), change(put("a", 2, 3, 2, 0))}, "", 0},
		"another key left":             {records{change(put("b", 3, 3, 1, 7)), ended(7), change(deleted("a", 4))}, "7:100 ", 0},
		"no record of an end":          {records{granted(8, 9), change(put("b", 3, 3, 1, 8)), change(deleted("b", 4))}, "7:100 8:9 ", 0},
		"ended before its only record": {records{ended(8), change(put("b", 3, 3, 1, 8)), change(deleted("b", 4))}, "7:100 ", 0},
		"alive again":                  {records{ended(7), granted(7, 100), emptied}, "7:100 ", 0},
		"alive afterwards":             {records{granted(7, 100), emptied}, "7:100 ", 0},
		"ended without keys":           {records{granted(7, 100), emptied, ended(7)}, "", 0},
		"granted again":                {records{ended(7), emptied, granted(7, 86400), reused}, "7:86400 ", 0},
		"reused without a record":      {records{ended(7), emptied, reused}, "7:100 ", 0},
		"a guess replaces no TTL":      {records{emptied, ended(7), reused}, "7:100 ", 0},
		"ended before its look-up":     {records{ended(8), change(put("a", 2, 3, 2, 8))}, "7:100 8:60 ", 1},
	} {
		repeats(t, name, c.changes...)
		f, m := found(t, open(t, before()), later(c.changes...))
		got := ""
		for _, l := range m.Leases() {
			got += fmt.Sprintf("%d:%d ", l.ID, l.TTL)
		}
		if got != c.want || f.GuessedLeases != c.guessed {
			t.Errorf("%s: leases %q with %d guesses, want %q with %d", name, got, f.GuessedLeases, c.want, c.guessed)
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

// overwrites are revisions that put and delete ten keys in turn, after an empty snapshot.
type overwrites struct {
	last, end int64
	live      map[string]*mvccpb.KeyValue
}

func (o *overwrites) Read() (chain.Record, error) {
	if o.last == o.end {
		return chain.Record{}, io.EOF
	}
	o.last++
	key := fmt.Sprint("k", o.last%10)
	e := put(key, o.last, o.last, 1, 0)
	if old := o.live[key]; old != nil && o.last%7 == 0 {
		delete(o.live, key)
		return change(deleted(key, o.last)), nil
	} else if old != nil {
		e.Kv.CreateRevision, e.Kv.Version = old.CreateRevision, old.Version+1
	}
	e.Kv.Value, o.live[key] = make([]byte, 1000), e.Kv
	return change(e), nil
}

// TestLaterIsCompacted restores 20 MB of history over 10 kB of keys. The file must never hold that history, unless it is wanted.
func TestLaterIsCompacted(t *testing.T) {
	const revisions = 20_000
	for _, r := range []convert.Revisions{{Bump: 1}, {Exact: true}} {
		changes, o := &overwrites{last: 1, end: revisions, live: map[string]*mvccpb.KeyValue{}}, options(1, r)
		o.Later = func(int64) (convert.Changes, error) { return changes, nil }
		f, m, size := foundWithSize(t, open(t, fakesnapshot.New()), o)
		if f.Revision != revisions+r.Bump || f.Keys != len(changes.live) {
			t.Errorf("%+v: %+v", r, f)
		}
		_, err := m.View().KV.HashKV(2)
		if r.Exact && err != nil {
			t.Errorf("the history was not kept: %v", err)
		}
		if !r.Exact && size > 1<<20 {
			t.Errorf("the file has %d bytes", size)
		}
	}
}
