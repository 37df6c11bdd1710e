package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"golang.org/x/tools/txtar"
)

// validTree returns a repository without a broken link. The fixtures are in testdata, because the checker also reads this file.
func validTree(t *testing.T) fstest.MapFS {
	t.Helper()
	archive, err := txtar.ParseFile("testdata/valid.txtar")
	if err != nil {
		t.Fatal(err)
	}
	tree := fstest.MapFS{}
	for _, f := range archive.Files {
		tree[f.Name] = &fstest.MapFile{Data: f.Data}
	}
	return tree
}

// validList returns the released.txt of validTree.
func validList(t *testing.T) []byte { return validTree(t)["released.txt"].Data }

func TestValidLinks(t *testing.T) {
	var out strings.Builder
	if err := run(&out, validTree(t), validList(t)); err != nil {
		t.Errorf("%v\n%s", err, out.String())
	}
}

func TestBrokenLinks(t *testing.T) {
	cases, err := os.ReadFile("testdata/broken.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(cases)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Split(line, " | ")
		name, content, want := fields[0], fields[1], fields[0]+":2: "+fields[2]
		tree := validTree(t)
		tree[name] = &fstest.MapFile{Data: []byte("\n" + content + "\n")}
		var out strings.Builder
		if err := run(&out, tree, validList(t)); !errors.Is(err, errBroken) || out.String() != want {
			t.Errorf("%s: got %v and %q, want %q", content, err, out.String(), want)
		}
	}
}

// TestShippedLinks: a shipped link is an error until the line that the error names is added to the list.
func TestShippedLinks(t *testing.T) {
	cases, err := os.ReadFile("testdata/shipped.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(cases)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Split(line, " | ")
		name, content, entry := fields[0], strings.ReplaceAll(fields[1], "<newline>", "\n"), fields[2]
		tree, list := validTree(t), validList(t)
		tree[name] = &fstest.MapFile{Data: []byte("\n" + content + "\n")}
		var out strings.Builder
		if entry != "-\n" {
			position := fmt.Sprintf("%s:%d: ", name, 2+strings.Count(content, "\n"))
			remedy := "add this line to " + releasedFile + ":\n" + entry
			err := run(&out, tree, list)
			if !errors.Is(err, errBroken) || !strings.HasPrefix(out.String(), position) || !strings.HasSuffix(out.String(), remedy) {
				t.Errorf("%s: got %v and %q, want %q and %q", content, err, out.String(), position, remedy)
			}
			list = append(list, entry...)
			out.Reset()
		}
		if err := run(&out, tree, list); err != nil {
			t.Errorf("%s: %v\n%s", content, err, out.String())
		}
	}
}

// TestReleasedLinks: every line of released.txt is checked, although no file of the repository contains that link.
func TestReleasedLinks(t *testing.T) {
	var out strings.Builder
	if err := run(&out, fstest.MapFS{}, releasedLinks); !errors.Is(err, errBroken) {
		t.Fatalf("in an empty repository: %v", err)
	}
	for line := range strings.Lines(string(releasedLinks)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' && !strings.Contains(out.String(), " "+line+": ") {
			t.Errorf("%s is not checked", line)
		}
	}
}
