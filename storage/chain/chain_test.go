package chain_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/storage/chain"
)

var noon = time.Date(2026, 12, 18, 12, 0, 0, 123e6, time.UTC)

func revision(n int64) chain.Record {
	return chain.Record{Time: noon.Add(time.Duration(n) * time.Second), Revision: &pb.WatchResponse{Events: []*mvccpb.Event{
		{Kv: &mvccpb.KeyValue{Key: []byte("k"), Value: []byte("v"), CreateRevision: 2, ModRevision: n, Version: n - 1, Lease: 7}},
		{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte("gone"), ModRevision: n}},
	}}}
}

func lease(id int64) chain.Record {
	return chain.Record{Time: noon, Lease: &pb.LeaseGrantRequest{ID: id, TTL: 60}}
}

// file is a file with these records.
func file(t *testing.T, records ...chain.Record) []byte {
	t.Helper()
	b := []byte(chain.Magic)
	for _, r := range records {
		var err error
		if b, err = r.Append(b); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// revisions is a file with the revisions from first to last.
func revisions(t *testing.T, first, last int64) []byte {
	var records []chain.Record
	for n := first; n <= last; n++ {
		records = append(records, revision(n))
	}
	return file(t, records...)
}

func read(b []byte) (records []chain.Record, err error) {
	r, err := chain.NewReader(bytes.NewReader(b))
	for err == nil {
		var next chain.Record
		if next, err = r.Next(); err == nil {
			records = append(records, next)
		}
	}
	return records, err
}

func same(a, b chain.Record) bool {
	return a.Time.Equal(b.Time) && proto.Equal(a.Revision, b.Revision) && proto.Equal(a.Lease, b.Lease)
}

// TestCutAndRot reads a file that ends at every byte, and one with each byte changed: what comes before is there, and nothing else.
func TestCutAndRot(t *testing.T) {
	want := []chain.Record{revision(2), lease(7), revision(3)}
	whole := file(t, want...)
	if got, err := read(whole); !errors.Is(err, io.EOF) || !slices.EqualFunc(got, want, same) {
		t.Fatalf("got %v, %v", got, err)
	}
	var ends []int // of records
	for n := range want {
		ends = append(ends, len(file(t, want[:n+1]...)))
	}
	check := func(what string, b []byte, sound int) {
		t.Helper()
		n, _ := slices.BinarySearch(ends, sound+1) // records that end there or before
		got, err := read(b)
		if !slices.EqualFunc(got, want[:n], same) {
			t.Errorf("%s: %d records, want %d", what, len(got), n)
		}
		if !errors.Is(err, io.EOF) && !errors.Is(err, chain.ErrDamaged) && !errors.Is(err, chain.ErrNewer) {
			t.Errorf("%s: %v", what, err)
		}
	}
	for at := range whole {
		check(fmt.Sprint("cut at ", at), whole[:at], at)
		rotten := bytes.Clone(whole)
		rotten[at] ^= 0x10
		check(fmt.Sprint("changed at ", at), rotten, at)
		clear(rotten[at:])
		check(fmt.Sprint("zeros from ", at), rotten, at)
	}
}

func FuzzReader(f *testing.F) {
	for _, r := range []chain.Record{revision(2), lease(3)} {
		b, err := r.Append([]byte(chain.Magic))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		records, err := read(b)
		if err == nil {
			t.Error("no end")
		}
		again, _ := read(file(t, records...))
		if !slices.EqualFunc(again, records, same) {
			t.Errorf("%v became %v", records, again)
		}
	})
}

func TestNames(t *testing.T) {
	c := chain.New(noon, 0xcdf818194e3a8c32)
	if c.Name != "20261218T120000Z-cdf818194e3a8c32" {
		t.Error(c.Name)
	}
	if got, ok := chain.Parse(c.Name); !ok || got != c {
		t.Errorf("%+v, %t", got, ok)
	}
	for _, name := range []string{"", "notes", "20261218T120000Z", "20261218T120000Z-", "20261218T120000Z-0cdf", "20261218T120000Z-CDF",
		"20261318T120000Z-cdf", c.Name + ".gone"} {
		if _, ok := chain.Parse(name); ok {
			t.Errorf("%q is a chain", name)
		}
	}
	m := chain.Mark{Revision: 1043, Time: noon}
	files := fstest.MapFS{c.Name + "/complete": {Data: []byte(m.String())}, "notes/complete": {}}
	if got, ok, err := c.Complete(files); got != m || !ok || err != nil {
		t.Errorf("%+v, %t, %v", got, ok, err)
	}
	if all, err := chain.List(files); err != nil || len(all) != 1 || all[0] != c {
		t.Errorf("%v, %v", all, err)
	}
	for _, text := range []string{"", "1043", "x 2026-12-18T12:00:00.123Z", "0 2026-12-18T12:00:00.123Z", "5 soon"} {
		files[c.Name+"/complete"] = &fstest.MapFile{Data: []byte(text)}
		if _, ok, err := c.Complete(files); ok || !errors.Is(err, chain.ErrDamaged) {
			t.Errorf("%q: %t, %v", text, ok, err)
		}
	}
}

// TestHistory has one story in each case: what the files hold, and what can be read after revision 10.
func TestHistory(t *testing.T) {
	cut := func(b []byte, bytes int) []byte { return b[:len(b)-bytes] }
	for _, c := range []struct {
		name  string
		files [][]byte
		last  int64
		fails string
	}{
		{"nothing yet", nil, 10, ""},
		{"the watch begins before the snapshot", [][]byte{revisions(t, 8, 12)}, 12, ""},
		{"all is in the snapshot", [][]byte{revisions(t, 8, 9)}, 10, ""},
		{"several files", [][]byte{revisions(t, 11, 12), revisions(t, 13, 14), revisions(t, 15, 15)}, 15, ""},
		{"empty files", [][]byte{{}, revisions(t, 11, 12), file(t), []byte(chain.Magic[:3]), revisions(t, 13, 14), file(t, lease(7))}, 14, ""},
		{"a crash, and the next run", [][]byte{cut(revisions(t, 11, 13), 5), revisions(t, 13, 14)}, 14, ""},
		{"a crash just now", [][]byte{revisions(t, 11, 12), cut(revisions(t, 13, 14), 5)}, 13, ""},
		{"an older run goes on", [][]byte{revisions(t, 11, 19), revisions(t, 14, 15), revisions(t, 16, 22)}, 22, ""},
		{"a missing file", [][]byte{revisions(t, 11, 12), revisions(t, 15, 16)}, 12, "revision 13 is missing"},
		{"a damaged record", [][]byte{cut(revisions(t, 11, 13), 5), revisions(t, 14, 15)}, 12, "the record is truncated"},
		{"a gap behind the snapshot", [][]byte{revisions(t, 12, 15)}, 10, "revision 11 is missing"},
		{"from the future", [][]byte{revisions(t, 11, 12), []byte("QKVREVS2")}, 10, "newer version"},
	} {
		t.Run(c.name, func(t *testing.T) {
			ch, files := chain.New(noon, 7), fstest.MapFS{}
			files[ch.Name] = &fstest.MapFile{Mode: fs.ModeDir}
			for i, b := range c.files {
				files[ch.Name+"/"+chain.RevsName(i+1)] = &fstest.MapFile{Data: b}
			}
			h, err := ch.History(files, 10)
			if err != nil {
				t.Fatal(err)
			}
			want := int64(11)
			for {
				r, nextErr := h.Next()
				if err = nextErr; err != nil {
					break
				}
				if r.Lease != nil {
					continue
				}
				if !same(r, revision(want)) {
					t.Errorf("got %v, want revision %d", r, want)
				}
				want++
			}
			if h.Last() != c.last || want != c.last+1 {
				t.Errorf("the last revision is %d, want %d", h.Last(), c.last)
			}
			if c.fails == "" && !errors.Is(err, io.EOF) || c.fails != "" && !strings.Contains(err.Error(), c.fails) {
				t.Errorf("it ends with %v", err)
			}
		})
	}
}

func TestEnds(t *testing.T) {
	ch := chain.New(noon, 7)
	files := fstest.MapFS{
		ch.Name + "/" + chain.RevsName(1): {Data: file(t, lease(7), revision(11), revision(12))},
		ch.Name + "/" + chain.RevsName(2): {Data: revisions(t, 13, 15)},
		ch.Name + "/" + chain.RevsName(3): {Data: file(t)},
	}
	for limit, want := range map[int64]int64{math.MaxInt64: 15, 14: 14, 12: 12, 10: 0} {
		first, last, err := ch.Ends(files, limit)
		if err != nil || last.Number() != want || want != 0 && first.Number() != 11 {
			t.Errorf("up to %d: %d to %d, %v", limit, first.Number(), last.Number(), err)
		}
	}
}
