package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

const capability = "SCHILY.xattr.security.capability"

func TestTwoBuildsGiveOneFile(t *testing.T) {
	first, second := converted(t, "first", time.Unix(1e9, 0)), converted(t, "second", time.Unix(2e9, 0))
	if !bytes.Equal(first, second) {
		t.Error("the files differ")
	}

	img, err := tarball.Image(func() (io.ReadCloser, error) { return gzip.NewReader(bytes.NewReader(first)) }, nil)
	check(t, err)
	config, err := img.ConfigFile()
	check(t, err)
	if config.Architecture != "arm64" || config.OS != "linux" || config.Config.User != "65532" {
		t.Errorf("configuration: %+v", config)
	}
	files := mutate.Extract(img)
	defer files.Close()
	header, err := tar.NewReader(files).Next()
	check(t, err)
	if header.PAXRecords[capability] != "\x01\x00" || header.Uid != 65532 {
		t.Errorf("the file lost its capability or its owner: %+v", header)
	}
}

// converted imitates the output of docker save for a build with its own IDs and time, and converts it.
func converted(t *testing.T, id string, at time.Time) []byte {
	var layer, saved bytes.Buffer
	files := tar.NewWriter(&layer)
	check(t, files.WriteHeader(&tar.Header{Name: "quorumctl", Uid: 65532, ModTime: at, PAXRecords: map[string]string{capability: "\x01\x00"}}))
	check(t, files.Close())
	img, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		Architecture: "amd64", OS: "linux", Container: id, Created: v1.Time{Time: at}, Config: v1.Config{User: "65532", Image: id, Hostname: id},
	})
	check(t, err)
	img, err = mutate.Append(img, mutate.Addendum{
		Layer: static.NewLayer(layer.Bytes(), types.DockerUncompressedLayer), History: v1.History{Created: v1.Time{Time: at}, CreatedBy: id},
	})
	check(t, err)
	check(t, tarball.Write(name.MustParseReference("building"), img, &saved))

	path := filepath.Join(t.TempDir(), "image.tar.gz")
	check(t, convert(&saved, "arm64", "quorumkv:1.2.3", "1800000000", path))
	file, err := os.ReadFile(path)
	check(t, err)
	return file
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
