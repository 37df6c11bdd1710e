package snapfile_test

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/sample"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
)

// uploadOverOlder returns the content of an existing object after an upload to it.
func uploadOverOlder(t *testing.T, stream snapfile.Stream, o snapfile.Options) ([]byte, error) {
	t.Helper()
	bucket := sample.NewBucket(map[string][]byte{"backup.db": []byte("older")})
	_, err := snapfile.Upload(t.Context(), from(stream), filepath.Join(t.TempDir(), "temp.db"), snapfile.Object{Store: bucket, Name: "backup.db"}, o)
	return bucket.Objects()["backup.db"], err
}

func TestUpload(t *testing.T) {
	all := snapshot(t)
	var want []byte
	for _, m := range all {
		want = append(want, m.Blob...)
	}
	if got, err := uploadOverOlder(t, &messages{all, io.EOF}, snapfile.Options{}); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the object has %d bytes, %v; want %d", len(got), err, len(want))
	}
}

// TestFailedUploadKeepsTheObject lets the upload get as far as it can before the snapshot fails.
func TestFailedUploadKeepsTheObject(t *testing.T) {
	all := snapshot(t)
	expectOlder := func(name string, stream snapfile.Stream, o snapfile.Options) {
		synctest.Test(t, func(t *testing.T) {
			if got, err := uploadOverOlder(t, stream, o); err == nil || string(got) != "older" {
				t.Errorf("%s: the object has %d bytes, and the error is %v", name, len(got), err)
			}
		})
	}
	for n := range len(all) {
		for _, end := range []error{io.EOF, io.ErrUnexpectedEOF} {
			expectOlder("truncated", &messages{all[:n], end}, snapfile.Options{})
		}
	}
	changed := proto.CloneOf(all[1])
	changed.Blob[0] ^= 1
	expectOlder("changed", &messages{append([]*pb.SnapshotResponse{all[0], changed}, all[2:]...), io.EOF}, snapfile.Options{})
	expectOlder("rejected", &messages{all, io.EOF}, snapfile.Options{Accept: func(snapfile.Summary) error {
		synctest.Wait()
		return errors.New("too old")
	}})
}

func TestUploadReportsTheErrorOfTheBucket(t *testing.T) {
	bucket := new(sample.Bucket)
	bucket.Fail(func(string, string) error { return objstore.ErrDenied })
	to := snapfile.Object{Store: bucket, Name: "backup.db"}
	_, err := snapfile.Upload(t.Context(), from(&messages{snapshot(t), io.EOF}), filepath.Join(t.TempDir(), "temp.db"), to, snapfile.Options{})
	if !errors.Is(err, objstore.ErrDenied) {
		t.Errorf("got %v, want %v", err, objstore.ErrDenied)
	}
}
