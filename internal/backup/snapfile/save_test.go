package snapfile_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/storage/convert"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// messages are a stream that ends with an error, io.EOF for a complete one.
type messages struct {
	rest []*pb.SnapshotResponse
	end  error
}

func (m *messages) Recv() (*pb.SnapshotResponse, error) {
	if len(m.rest) == 0 {
		return nil, m.end
	}
	next := m.rest[0]
	m.rest = m.rest[1:]
	return next, nil
}

// from begins a stream.
func from(s snapfile.Stream) func() (snapfile.Stream, error) {
	return func() (snapfile.Stream, error) { return s, nil }
}

// snapshot is a snapshot of some messages.
func snapshot(t *testing.T) []*pb.SnapshotResponse {
	t.Helper()
	var changes []*mvccpb.Event
	for i := range int64(40) {
		changes = append(changes, &mvccpb.Event{Kv: &mvccpb.KeyValue{
			Key: []byte{'k', byte(i)}, Value: make([]byte, 5000), CreateRevision: i + 2, ModRevision: i + 2, Version: 1,
		}})
	}
	file, err := fakesnapshot.New(changes...).Encode()
	if err != nil {
		t.Fatal(err)
	}
	all := fakesnapshot.Messages(file)
	if len(all) < 5 {
		t.Fatalf("only %d messages", len(all))
	}
	return all
}

// leave makes a folder with an older snapshot.
func leave(t *testing.T) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "backup.db")
	if err := os.WriteFile(path, []byte("older"), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// untouched expects only the older snapshot.
func untouched(t *testing.T, path string) {
	t.Helper()
	if content, err := os.ReadFile(path); err != nil || string(content) != "older" {
		t.Errorf("the older snapshot is now %.20q, %v", content, err)
	}
	if _, err := os.Lstat(path + ".part"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an unfinished file is left: %v", err)
	}
}

func TestSave(t *testing.T) {
	path, all := leave(t), snapshot(t)
	if err := os.WriteFile(path+".part", make([]byte, 1<<20), 0o666); err != nil { // of a run that was killed
		t.Fatal(err)
	}
	var want []byte
	for _, m := range all {
		want = append(want, m.Blob...)
	}
	var total int64
	received := 0
	saved, err := snapfile.Save(t.Context(), from(&messages{all, io.EOF}), path, snapfile.Options{
		Began: func(n int64) { total = n },
		Received: func(n int) {
			if total == 0 {
				t.Error("bytes arrived before the snapshot began")
			}
			received += n
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	if saved.Revision != 41 || saved.Keys != 40 || saved.Size != int64(len(want)) || saved.Version != "3.7.0" {
		t.Errorf("saved %+v", saved)
	}
	if received != len(want) || total != int64(len(want)-32) {
		t.Errorf("told of %d bytes of %d, want %d", received, total, len(want))
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file has %d bytes, %v; want %d", len(got), err, len(want))
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
}

// TestCutStream ends the stream after every number of messages, in both ways in which streams end.
func TestCutStream(t *testing.T) {
	path, all := leave(t), snapshot(t)
	broken := errors.New("connection lost")
	for n := range len(all) {
		for _, end := range []error{io.EOF, broken} {
			want := end
			if end == io.EOF {
				want = snapfile.ErrCutOff
			}
			if _, err := snapfile.Save(t.Context(), from(&messages{all[:n], end}), path, snapfile.Options{}); !errors.Is(err, want) {
				t.Errorf("after %d messages and %v: %v", n, end, err)
			}
			untouched(t, path)
		}
	}
}

// TestChangedStream changes a bit in every message.
func TestChangedStream(t *testing.T) {
	path, all := leave(t), snapshot(t)
	for _, m := range all {
		m.Blob[len(m.Blob)/2] ^= 4
		if _, err := snapfile.Save(t.Context(), from(&messages{all, io.EOF}), path, snapfile.Options{}); !errors.Is(err, snapfile.ErrChecksum) {
			t.Errorf("%d bytes before the end: %v", m.RemainingBytes, err)
		}
		untouched(t, path)
		m.Blob[len(m.Blob)/2] ^= 4
	}
}

// TestUnreadableSnapshot gets what a server with a damaged state sends: its checksum is right.
func TestUnreadableSnapshot(t *testing.T) {
	path := leave(t)
	s := fakesnapshot.New(&mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte("k"), CreateRevision: 2, ModRevision: 2, Version: 1}})
	whole, err := s.Encode()
	if err != nil {
		t.Fatal(err)
	}
	s.Rot()
	rotten, err := s.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for what, content := range map[string][]byte{
		"zeros":         make([]byte, 64<<10),
		"text":          []byte(strings.Repeat("no database ", 1024)),
		"cut short":     whole[:8192:8192],
		"a damaged row": rotten[: len(rotten)-32 : len(rotten)-32],
	} {
		sum := sha256.Sum256(content)
		stream := &messages{fakesnapshot.Messages(append(content, sum[:]...)), io.EOF}
		if _, err := snapfile.Save(t.Context(), from(stream), path, snapfile.Options{}); !errors.Is(err, snapfile.ErrDamaged) {
			t.Errorf("%s: %v", what, err)
		}
		untouched(t, path)
	}
}

// blocking is a stream that says nothing after some messages, until the test ends.
type blocking struct {
	*messages
	end chan struct{}
}

func (b blocking) Recv() (*pb.SnapshotResponse, error) {
	if len(b.rest) == 0 {
		<-b.end
	}
	return b.messages.Recv()
}

// On the real clock, a busy machine could make a file operation time out before the stream does.
func TestSilentServer(t *testing.T) { synctest.Test(t, testSilentServer) }

func testSilentServer(t *testing.T) {
	path, all := leave(t), snapshot(t)
	s := blocking{&messages{all[:2], io.EOF}, make(chan struct{})}
	defer close(s.end)
	_, err := snapfile.Save(t.Context(), from(s), path, snapfile.Options{Patience: 50 * time.Millisecond})
	if !errors.Is(err, snapfile.ErrSilent) {
		t.Error(err)
	}
	untouched(t, path)

	// Whoever has enough of it need not wait so long.
	ctx, cancel := context.WithCancel(t.Context())
	s.messages = &messages{all[:2], io.EOF}
	_, err = snapfile.Save(ctx, from(s), path, snapfile.Options{Received: func(int) { cancel() }})
	if !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	untouched(t, path)
}

// TestTwoRuns begins a second run in the middle of the first: it ends at once, and the first is not disturbed.
func TestTwoRuns(t *testing.T) {
	path, all := leave(t), snapshot(t)
	second := errors.New("not run")
	_, err := snapfile.Save(t.Context(), from(&messages{all, io.EOF}), path, snapfile.Options{Began: func(int64) {
		_, second = snapfile.Save(t.Context(), from(&messages{all, io.EOF}), path, snapfile.Options{})
	}})
	if err != nil || !errors.Is(second, snapfile.ErrBusy) {
		t.Errorf("first run: %v; second: %v", err, second)
	}
	if _, _, err := convert.Newest(path); err != nil {
		t.Error(err)
	}
}

// TestTargets are names that people type by mistake, and one that they mean.
func TestTargets(t *testing.T) {
	dir, all := t.TempDir(), snapshot(t)
	fill := func(path string) error {
		_, err := snapfile.Save(t.Context(), from(&messages{all, io.EOF}), path, snapfile.Options{})
		return err
	}
	if err := fill(dir); err == nil || !strings.Contains(err.Error(), "it is a directory") {
		t.Errorf("a folder: %v", err)
	}
	if err := fill(filepath.Join(dir, "missing", "backup.db")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("in a missing folder: %v", err)
	}
	if err := fill(os.DevNull); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("%s: %v", os.DevNull, err)
	}
	if info, err := os.Stat(os.DevNull); err != nil || info.Mode().IsRegular() {
		t.Fatalf("%s is now %v, %v", os.DevNull, info, err)
	}
	link := filepath.Join(dir, "newest.db")
	if err := os.WriteFile(filepath.Join(dir, "monday.db"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("monday.db", link); err != nil {
		t.Fatal(err)
	}
	if err := fill(link); err != nil {
		t.Error(err)
	}
	if to, err := os.Readlink(link); err != nil || to != "monday.db" {
		t.Errorf("the link leads to %q, %v", to, err)
	}
	if info, err := os.Stat(filepath.Join(dir, "monday.db")); err != nil || info.Size() == 0 {
		t.Errorf("the file behind the link: %v, %v", info, err)
	}
}

// A continuous backup that is stopped cancels its download, and at once begins a last one.
func TestCancelledSaveReleasesItsFile(t *testing.T) {
	path, all := leave(t), snapshot(t)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for range 50 {
		_, err := snapfile.Save(cancelled, func() (snapfile.Stream, error) { return nil, cancelled.Err() }, path, snapfile.Options{})
		if !errors.Is(err, context.Canceled) {
			t.Fatalf("a cancelled Save returned %v", err)
		}
	}
	if _, err := snapfile.Save(t.Context(), from(&messages{all, io.EOF}), path, snapfile.Options{}); err != nil {
		t.Fatal(err)
	}
}
