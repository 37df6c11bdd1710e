package s3test_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
)

const partSize = 16 << 20

var connectionFaults = []s3test.Fault{s3test.DropRequest, s3test.CutRequest, s3test.DropResponse, s3test.CutResponse}

func content(size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(size)}).Read(b)
	return b
}

var must = testkit.Must

func wantObject(t *testing.T, s objstore.Store, name string, want []byte) {
	t.Helper()
	r, size, err := s.Open(t.Context(), name)
	must(t, err)
	defer r.Close()
	got, err := io.ReadAll(r)
	must(t, err)
	if size != int64(len(want)) || !bytes.Equal(got, want) {
		t.Fatalf("%s has the wrong content: size %d, read %d bytes, want %d", name, size, len(got), len(want))
	}
}

func wantList(t *testing.T, s objstore.Store, dir string, want ...objstore.Entry) {
	t.Helper()
	got, err := s.List(t.Context(), dir)
	must(t, err)
	if !slices.Equal(got, want) {
		t.Fatalf("List(%q) returned %d entries, want %d:\ngot  %v\nwant %v", dir, len(got), len(want), got[:min(len(got), 10)], want[:min(len(want), 10)])
	}
}

// TestStoreContract runs the same operations on a directory, on a bucket, and on a bucket for which the first attempt of each request
// fails.
func TestStoreContract(t *testing.T) {
	t.Run("directory", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		testContract(t, objstore.NewDir(dir), dir)
	})
	const prefix = "prod/a b+c%20"
	for _, fault := range append([]s3test.Fault{s3test.Pass}, connectionFaults...) {
		t.Run(fault.String(), func(t *testing.T) {
			t.Parallel()
			server := s3test.Start(t)
			store := server.Store(t, prefix)
			if fault != s3test.Pass {
				attempts := map[string]int{}
				store = server.Proxy(t, func(_ int, r *http.Request) s3test.Fault {
					request := r.Method + r.RequestURI
					if attempts[request]++; attempts[request]%2 == 1 {
						return fault
					}
					return s3test.Pass
				}).Store(t, prefix)
			}
			testContract(t, store, filepath.Join(server.Dir, prefix))
		})
	}
}

// testContract tests an empty store whose objects are files in dir.
func testContract(t *testing.T, s objstore.Store, dir string) {
	ctx := t.Context()
	wantList(t, s, "")
	if _, _, err := s.Open(ctx, "missing"); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("Open of a missing object: %v", err)
	}
	must(t, s.Delete(ctx, "missing"))

	var entries []objstore.Entry
	for i, name := range []string{"100% a+b", "a%2Fb?c#d&e=f", "größe-日本"} {
		must(t, objstore.Put(ctx, s, "small/"+name, content(i*100)))
		wantObject(t, s, "small/"+name, content(i*100))
		entries = append(entries, objstore.Entry{Name: name, Size: int64(i * 100)})
	}
	wantList(t, s, "small", entries...)

	large := content(partSize + 12345)
	must(t, objstore.Put(ctx, s, "small.db", large))
	aborted, err := s.Create(ctx, "small.db", 0)
	must(t, err)
	_, err = aborted.Write(large[1:])
	must(t, err)
	aborted.Abort()
	if aborted.Commit() == nil {
		t.Fatal("Commit succeeded after Abort")
	}
	wantObject(t, s, "small.db", large)
	wantList(t, s, "", objstore.Entry{Name: "small", IsDir: true}, objstore.Entry{Name: "small.db", Size: int64(len(large))})

	for _, entry := range entries {
		must(t, s.Delete(ctx, "small/"+entry.Name))
	}
	must(t, s.Delete(ctx, "small.db"))
	wantList(t, s, "")

	// A response has at most 1000 entries. The first page ends with a subdirectory.
	entries = nil
	for i := range 1100 {
		entry := objstore.Entry{Name: fmt.Sprintf("%04d", i), IsDir: i%333 == 0}
		path := filepath.Join(dir, "many", entry.Name)
		if entry.IsDir {
			path = filepath.Join(path, "object")
		}
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, nil, 0o600))
		entries = append(entries, entry)
	}
	wantList(t, s, "many", entries...)
}

func TestUploadWithMorePartsThanBuffers(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	s, want := server.Store(t, "snapshot.db"), content(5*partSize)
	upload, err := s.Create(t.Context(), "", 0)
	must(t, err)
	defer upload.Abort()
	for chunk := range slices.Chunk(want, 65552) {
		_, err := upload.Write(chunk)
		must(t, err)
	}
	must(t, upload.Commit())
	wantObject(t, server.Store(t, ""), "snapshot.db", want)
}

func TestCanceledUploadIsAborted(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	s := server.Store(t, "")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	upload, err := s.Create(ctx, "object", 0)
	must(t, err)
	_, err = upload.Write(content(partSize + 1))
	must(t, err)
	if keys := server.UnfinishedUploads(t); len(keys) != 1 {
		t.Fatalf("unfinished uploads: %q, want one", keys)
	}
	cancel()
	if err := upload.Commit(); !errors.Is(err, context.Canceled) {
		t.Errorf("Commit: %v, want context.Canceled", err)
	}
	upload.Abort()
	if keys := server.UnfinishedUploads(t); len(keys) != 0 {
		t.Errorf("unfinished uploads after Abort: %q", keys)
	}
	wantList(t, s, "")
}

func TestErrorsOfARealServer(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	denying := server.Proxy(t, func(int, *http.Request) s3test.Fault { return s3test.Deny })
	for name, c := range map[string]struct {
		url  string
		env  []string
		want error
	}{
		"no region":    {server.URL(""), []string{"AWS_REGION="}, nil},
		"unknown key":  {server.URL(""), []string{"AWS_ACCESS_KEY_ID=other"}, objstore.ErrCredentials},
		"wrong secret": {server.URL(""), []string{"AWS_SECRET_ACCESS_KEY=other"}, objstore.ErrCredentials},
		"no bucket":    {"s3://other", nil, objstore.ErrNoBucket},
		"denied":       {server.URL(""), denying.Env(), objstore.ErrDenied},
	} {
		s, err := objstore.OpenBucket(c.url, objstore.Options{Getenv: s3test.Getenv(append(server.Env(), c.env...))})
		must(t, err)
		_, listErr := s.List(t.Context(), "")
		putErr := objstore.Put(t.Context(), s, "object", content(partSize))
		r, _, openErr := s.Open(t.Context(), "object")
		if openErr == nil {
			r.Close()
		}
		for _, err := range []error{listErr, putErr, openErr, s.Delete(t.Context(), "object")} {
			if !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		}
	}
}

func TestCutUploadLeavesTheOlderObject(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	must(t, objstore.Put(t.Context(), server.Store(t, ""), "object", content(10)))
	cutting := server.Proxy(t, func(int, *http.Request) s3test.Fault { return s3test.CutRequest })
	if err := objstore.Put(t.Context(), cutting.Store(t, ""), "object", content(100_000)); !errors.Is(err, objstore.ErrUnreachable) {
		t.Errorf("got %v, want ErrUnreachable", err)
	}
	wantObject(t, server.Store(t, ""), "object", content(10))
}
