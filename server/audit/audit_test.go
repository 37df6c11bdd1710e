package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/quorumkv/quorumkv/internal/wire/compressionrpc"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/server/drillpb"
	"github.com/quorumkv/quorumkv/server/v3electionpb"
	"github.com/quorumkv/quorumkv/server/v3lockpb"
	"github.com/quorumkv/quorumkv/storage/auth"
)

// disk is a file in memory. before, if there is one, is called before each write, and says how much is written.
type disk struct {
	before func([]byte) (int, error)
	text   bytes.Buffer
}

func (d *disk) Write(p []byte) (int, error) {
	n, err := len(p), error(nil)
	if d.before != nil {
		n, err = d.before(p)
	}
	d.text.Write(p[:n])
	return n, err
}

func (d *disk) Close() error { return nil }

// testClock moves when a test wants it to.
type testClock struct {
	mu     sync.Mutex
	now    time.Time // guarded by mu
	timers chan timer
}

type timer struct {
	after time.Duration
	fire  chan time.Time
}

func newClock() *testClock {
	return &testClock{now: time.Date(2026, 12, 24, 5, 0, 0, 0, time.UTC), timers: make(chan timer, 1000)} // no test sets more
}

func (c *testClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *testClock) After(d time.Duration) <-chan time.Time {
	t := timer{d, make(chan time.Time, 1)}
	c.timers <- t
	return t.fire
}

// pass moves the clock to the next timer that somebody sets, and fires it.
func (c *testClock) pass() {
	t := <-c.timers
	c.mu.Lock()
	c.now = c.now.Add(t.after)
	now := c.now
	c.mu.Unlock()
	t.fire <- now
}

var when = time.Date(2026, 12, 24, 5, 6, 7, 89_000, time.UTC)

func put(key string) Entry {
	return Entry{Time: when, Caller: "ann", Address: "10.0.0.1:5000", Method: pb.KV_Put_FullMethodName, Keys: []auth.Range{{Key: []byte(key)}},
		Revision: 42}
}

func refused(key, address string) Entry {
	e := put(key)
	e.Address, e.Result, e.Revision = address, rpctypes.ErrGRPCPermissionDenied, 0
	return e
}

// written is a line as a reader sees it.
type written struct {
	Time                            time.Time
	Caller, Address, Method, Result string
	Revision                        int64
	Keys                            []struct {
		Key string
		End string `json:"range_end"`
	}
	More        int `json:"more_keys"`
	Times, Lost int
}

// linesOf returns the lines of a log. Each has to be one object.
func linesOf(t testing.TB, text string) (all []written) {
	t.Helper()
	for text := range strings.Lines(text) {
		var w written
		in := json.NewDecoder(strings.NewReader(text))
		in.DisallowUnknownFields()
		if err := in.Decode(&w); err != nil || in.InputOffset() != int64(len(text)-1) || !strings.HasSuffix(text, "}\n") {
			t.Fatalf("not one object: %q: %v", text, err)
		}
		all = append(all, w)
	}
	return all
}

func TestLines(t *testing.T) {
	for want, e := range map[string]Entry{
		`{"time":"2026-12-24T05:06:07.000089Z","revision":42,"address":"10.0.0.1:5000","caller":"ann","method":"/etcdserverpb.KV/Put",` +
			`"keys":[{"key":"a"}],"result":"ok"}`: put("a"),
		`{"time":"2026-12-24T05:06:07.000089Z","revision":0,"address":"10.0.0.2:1","caller":"ann","method":"/etcdserverpb.KV/Put",` +
			`"keys":[{"key":"a"}],"result":"etcdserver: permission denied"}`: refused("a", "10.0.0.2:1"),
		`{"time":"2026-12-24T05:06:07.000089Z","revision":7,"address":"","caller":"","method":"/etcdserverpb.KV/Txn",` +
			`"keys":[{"key":"a","range_end":"b"},{"key":"c","range_end":"\\x00"},{"key":"d"}],"more_keys":2,"result":"ok"}`: {
			Time: when.In(time.FixedZone("", 3600)), Method: pb.KV_Txn_FullMethodName, Revision: 7,
			Keys: []auth.Range{{Key: []byte("a"), End: []byte("b")}, {Key: []byte("c"), End: []byte{0}}, {Key: []byte("d")}, {}, {}},
		},
	} {
		d := &disk{}
		l := start(d, All, newClock())
		l.Record(e)
		l.Close()
		if got := d.text.String(); got != want+"\n" {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestEvents(t *testing.T) {
	methods := []string{pb.KV_Range_FullMethodName, "/metrics", pb.KV_Put_FullMethodName, pb.Auth_UserAdd_FullMethodName,
		pb.Cluster_MemberRemove_FullMethodName}
	for events, want := range map[Events]int{Changes: 2, Writes: 3, All: 5} {
		d := &disk{}
		l := start(d, events, newClock())
		for _, method := range methods {
			l.Record(Entry{Method: method})
			l.Record(Entry{Method: method, Result: rpctypes.ErrGRPCUserEmpty})
		}
		l.Close()
		var ok, no int
		for _, w := range linesOf(t, d.text.String()) {
			if w.Result == "ok" {
				ok++
			} else {
				no++
			}
		}
		if ok != want || no != len(methods) {
			t.Errorf("%s: %d calls and %d refusals, want %d and %d", events, ok, no, want, len(methods))
		}
	}
}

// Whoever adds a method decides whether it changes something.
func TestEveryMethodHasAKind(t *testing.T) {
	count := 0
	for _, s := range []grpc.ServiceDesc{pb.KV_ServiceDesc, pb.Watch_ServiceDesc, pb.Lease_ServiceDesc, pb.Cluster_ServiceDesc,
		pb.Maintenance_ServiceDesc, pb.Auth_ServiceDesc, v3lockpb.Lock_ServiceDesc, v3electionpb.Election_ServiceDesc,
		drillpb.Drill_ServiceDesc, healthpb.Health_ServiceDesc, *compressionrpc.ServiceDesc(nil), *diagrpc.ServiceDesc()} {
		var names []string
		for _, m := range s.Methods {
			names = append(names, m.MethodName)
		}
		for _, m := range s.Streams {
			names = append(names, m.StreamName)
		}
		for _, name := range names {
			count++
			if _, ok := kinds["/"+s.ServiceName+"/"+name]; !ok {
				t.Errorf("%s/%s has no kind", s.ServiceName, name)
			}
		}
	}
	if count != len(kinds) {
		t.Errorf("%d methods, but %d kinds", count, len(kinds))
	}
}

func TestLongTextIsCut(t *testing.T) {
	d := &disk{}
	l := start(d, All, newClock())
	exact, long := strings.Repeat("x", 256), strings.Repeat("x", 1<<20)
	l.Record(Entry{Caller: exact, Keys: []auth.Range{{Key: []byte(exact), End: []byte(exact)}}})
	l.Record(Entry{Caller: long, Address: long, Method: long, Keys: []auth.Range{{Key: []byte(long), End: []byte(long)}}})
	l.Close()
	lines := linesOf(t, d.text.String())
	if w := lines[0]; w.Caller != exact || w.Keys[0].Key != exact || w.Keys[0].End != exact {
		t.Errorf("256 bytes were changed: %+v", w)
	}
	cut := exact + `\...`
	if w := lines[1]; w.Caller != cut || w.Address != cut || w.Method != cut || w.Keys[0].Key != cut || w.Keys[0].End != cut {
		t.Errorf("1 MiB was not cut after 256 bytes: %+v", w)
	}
}

// What a client sends stays one text in one line, from which its bytes can be told.
func FuzzNobodyForgesALine(f *testing.F) {
	for _, text := range []string{"a", "a\"}\n{\"caller\":\"root\"", "\\", "\\x0a", "\r\n\x00\x7f", "\u2028\u202egr\u00fc\u00df\xff", "<script>"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if len(text) > maxText {
			t.Skip()
		}
		d := &disk{}
		l := start(d, All, newClock())
		l.Record(Entry{Caller: text, Address: text, Method: text, Keys: []auth.Range{{Key: []byte(text), End: []byte(text)}}})
		l.Close()
		lines := linesOf(t, d.text.String())
		if len(lines) != 1 {
			t.Fatalf("%d lines: %s", len(lines), d.text.String())
		}
		w := lines[0]
		for _, field := range []string{w.Caller, w.Address, w.Method, w.Keys[0].Key, w.Keys[0].End} {
			if got := original(t, field); got != text {
				t.Errorf("%q became %q, which means %q", text, field, got)
			}
		}
	})
}

// original undoes \x0a.
func original(t *testing.T, field string) string {
	var text []byte
	for i := 0; i < len(field); i++ {
		c := field[i]
		if c < ' ' || c > '~' {
			t.Errorf("%q has a byte that is not printable", field)
		}
		if c == '\\' {
			if _, err := fmt.Sscanf(field[i:i+4], `\x%02x`, &c); err != nil {
				t.Fatalf("%q: %v", field, err)
			}
			i += 3
		}
		text = append(text, c)
	}
	return string(text)
}

// An error may repeat what a client sent. Only the constant ones are written with their text.
func TestErrorsTellNothing(t *testing.T) {
	for want, err := range map[string]error{
		"etcdserver: user name is empty": rpctypes.ErrGRPCUserEmpty,
		"InvalidArgument":                status.Error(codes.InvalidArgument, "secret"),
		"PermissionDenied":               status.Error(codes.PermissionDenied, "secret"),
		"Unknown":                        errors.New("secret"),
		"DeadlineExceeded":               fmt.Errorf("secret: %w", context.DeadlineExceeded),
	} {
		d := &disk{}
		l := start(d, All, newClock())
		l.Record(Entry{Method: pb.Auth_UserAdd_FullMethodName, Result: err})
		l.Close()
		if w := linesOf(t, d.text.String()); len(w) != 1 || w[0].Result != want {
			t.Errorf("%v: got %s, want %s", err, d.text.String(), want)
		}
	}
}

// Record keeps no memory of a request, which others use again.
func TestRecordCopies(t *testing.T) {
	d, key := &disk{}, []byte("before")
	l := start(d, All, newClock())
	l.Record(Entry{Keys: []auth.Range{{Key: key}}})
	copy(key, "after!")
	l.Close()
	if w := linesOf(t, d.text.String()); w[0].Keys[0].Key != "before" {
		t.Errorf("got %+v", w)
	}
}

// A disk that hangs costs lines and no time, and changes have room of their own.
func TestHangingDisk(t *testing.T) {
	began, goOn := make(chan struct{}, 100), make(chan struct{})
	d := &disk{before: func(p []byte) (int, error) {
		began <- struct{}{} // room for all writes of this test
		<-goOn
		return len(p), nil
	}}
	l := start(d, All, newClock())
	l.Record(put("first"))
	<-began // and hangs
	for range othersRoom + 5 {
		l.Record(put("k"))
	}
	userAdd := Entry{Method: pb.Auth_UserAdd_FullMethodName}
	for range changesRoom + 3 {
		l.Record(userAdd)
	}
	if p := l.Problems(); len(p) != 1 || !strings.Contains(p[0], "dropped 8 lines") {
		t.Errorf("problems: %q", p)
	}
	close(goOn)
	for l.pending() > 0 { // the writer takes them without waiting for anything else
		<-began
	}
	l.Record(put("last"))
	l.Record(userAdd)
	l.Close()
	lines := linesOf(t, d.text.String())
	if want := 1 + othersRoom + changesRoom + 2; len(lines) != want {
		t.Fatalf("%d lines, want %d", len(lines), want)
	}
	for i, w := range lines {
		want := map[int]int{len(lines) - 2: 5, len(lines) - 1: 3}[i]
		if w.Lost != want {
			t.Errorf("line %d says that %d are lost, want %d", i, w.Lost, want)
		}
	}
	if p := l.Problems(); len(p) != 0 {
		t.Errorf("problems that are over: %q", p)
	}
}

func (l *Log) pending() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.changes.lines) + len(l.others.lines)
}

// A full disk costs the lines that it cannot take.
func TestFullDisk(t *testing.T) {
	wrote := make(chan struct{}, 100) // room for all writes of this test
	full := errors.New("no space left on device")
	var room int
	d := &disk{}
	d.before = func(p []byte) (int, error) {
		defer func() { wrote <- struct{}{} }()
		if len(p) > room {
			return 0, full
		}
		return len(p), nil
	}
	l := start(d, All, newClock())
	for range 3 {
		l.Record(put("lost"))
		<-wrote
	}
	for len(l.Problems()) == 0 { // set right after the write
		l.Record(put("lost"))
		<-wrote
	}
	if p := l.Problems(); !strings.Contains(p[0], full.Error()) {
		t.Errorf("problems: %q", p)
	}
	room = 1 << 20 // the writer looks with the next line
	l.Record(put("there"))
	l.Close()
	if lines := linesOf(t, d.text.String()); len(lines) != 1 || lines[0].Lost < 3 {
		t.Errorf("got %s", d.text.String())
	}
	if p := l.Problems(); len(p) != 0 {
		t.Errorf("problems that are over: %q", p)
	}
}

// Close does not wait for a disk that hangs.
func TestCloseOfAHangingDisk(t *testing.T) {
	began, goOn := make(chan struct{}), make(chan struct{})
	d := &disk{before: func(p []byte) (int, error) {
		close(began)
		<-goOn
		return len(p), nil
	}}
	clock := newClock()
	l := start(d, All, clock)
	l.Record(put("a"))
	<-began
	go clock.pass() // ends when Close begins to wait
	l.Close()
	close(goOn)
	<-l.stopped
}

// Equal refusals of one address within a second are one line with a number.
func TestRefusals(t *testing.T) {
	clock, wrote := newClock(), make(chan struct{}, 100) // room for all writes of this test
	d := &disk{before: func(p []byte) (int, error) {
		wrote <- struct{}{}
		return len(p), nil
	}}
	l := start(d, Changes, clock)
	for port := range 1000 {
		l.Record(refused("a", fmt.Sprint("10.0.0.1:", port)))
	}
	l.Record(refused("a", "10.0.0.2:1"))
	l.Record(refused("b", "10.0.0.1:1"))
	clock.pass()
	<-wrote
	l.Record(refused("a", "10.0.0.1:1"))
	l.Close()
	var got []string
	for _, w := range linesOf(t, d.text.String()) {
		got = append(got, fmt.Sprint(w.Address, " ", w.Keys[0].Key, " ", w.Times))
	}
	if want := "10.0.0.1:0 a 1000, 10.0.0.2:1 a 0, 10.0.0.1:1 b 0, 10.0.0.1:1 a 0"; strings.Join(got, ", ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, ", "), want)
	}
}

// However many refusals wait, they take no more room than the lines of which they will be.
func TestDifferentRefusals(t *testing.T) {
	d := &disk{}
	l := start(d, Writes, newClock())
	for i := range othersRoom + 10 {
		l.Record(refused(fmt.Sprint(i), "10.0.0.1:1"))
	}
	l.Record(put("no room"))
	l.Record(Entry{Method: pb.Auth_UserAdd_FullMethodName})
	l.Close()
	lines := linesOf(t, d.text.String())
	if len(lines) != othersRoom+1 {
		t.Errorf("%d lines", len(lines))
	}
}

// A Log that is not there takes everything.
func TestNoLog(t *testing.T) {
	var l *Log
	l.Record(put("a"))
	l.Close()
	if p := l.Problems(); p != nil {
		t.Errorf("problems: %q", p)
	}
}

// Many calls record at once. This test is for the race detector.
func TestManyAtOnce(t *testing.T) {
	d := &disk{}
	l := start(d, All, systemClock{})
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			for range 200 {
				l.Record(put("a"))
				l.Record(refused("a", fmt.Sprint("10.0.0.", i, ":1")))
				l.Record(Entry{Method: pb.Auth_UserAdd_FullMethodName})
				l.Problems()
			}
		})
	}
	all.Wait()
	l.Close()
	sum := 0
	for _, w := range linesOf(t, d.text.String()) {
		sum += max(1, w.Times) + w.Lost
	}
	if missing := l.changes.lost + l.others.lost; sum+missing != 8*200*3 {
		t.Errorf("%d calls and %d lost are in the log, want %d", sum, missing, 8*200*3)
	}
}
