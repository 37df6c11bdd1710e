package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestEveryGeneratedFileHasASource(t *testing.T) {
	found := 0
	testkit.Must(t, fs.WalkDir(os.DirFS("../../.."), ".", func(path string, _ fs.DirEntry, err error) error {
		if stem, generated := strings.CutSuffix(path, ".pb.go"); generated {
			found++
			want := strings.TrimSuffix(stem, "_grpc") + ".proto"
			if !slices.ContainsFunc(sources, func(s source) bool { return s.root+"/"+s.name == want }) {
				t.Errorf("%s is not in the list of sources, so nothing checks %s", want, path)
			}
		}
		return err
	}))
	if found < len(sources) {
		t.Errorf("found only %d generated files", found)
	}
}

func TestCompare(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.pb.go")
	files := []generatedFile{{path, []byte("package a\n")}}
	if compare(files) == nil {
		t.Error("a missing file is current")
	}
	testkit.Must(t, write(files))
	testkit.Must(t, compare(files))
	if compare([]generatedFile{{path, []byte("package b\n")}}) == nil {
		t.Error("a different file is current")
	}
}
