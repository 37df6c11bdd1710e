// Command links fails if a link in the repository leads to a missing file or a missing anchor.
//
//	go run -C test/tools ./vet/cmd/links
//
// It checks the links and images of all Markdown files. In Go files, scripts and deployment files, it checks every mention of a page below
// docs and every URL of a Markdown file of this repository. Links to other sites are ignored, so it never uses the network.
//
// Installed programs and deployment files keep their links after the repository has changed. The command therefore requires every such
// link to be listed in released.txt, and checks all links in that list, which covers this tree and the previous release.
package main

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/test/tools/internal/repository"
)

// repositoryURL is the prefix of the URLs of this repository's files.
const repositoryURL = "https://github.com/quorumkv/quorumkv/blob/main/"

const releasedFile = "test/tools/vet/cmd/links/released.txt"

//go:embed released.txt
var releasedLinks []byte

var errBroken = errors.New("the links above are broken, or missing from released.txt")

func main() {
	repository.Enter()
	if err := run(os.Stdout, os.DirFS("."), releasedLinks); err != nil {
		fmt.Fprintln(os.Stderr, "links:", err)
		os.Exit(1)
	}
}

// run prints the broken links of the files in tree and of the list released, and the shipped links that the list lacks.
func run(w io.Writer, tree fs.FS, released []byte) error {
	var links []link
	listed := map[string]bool{}
	for i, line := range strings.Split(string(released), "\n") {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			links = append(links, link{file: releasedFile, line: i + 1, base: ".", target: line})
			listed[line] = true
		}
	}
	anchors := map[string]map[string]bool{} // by Markdown file
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && ignored(name):
			return fs.SkipDir
		case !entry.Type().IsRegular() || path.Ext(name) != ".md" && !isSource(name):
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		if path.Ext(name) == ".go" && isShipped(name) {
			links = append(links, programLinks(name, text)...)
			return nil
		}
		if path.Ext(name) != ".md" {
			links = append(links, mentions(name, text)...)
			return nil
		}
		p, err := parsePage(text)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		anchors[name] = p.anchors
		for _, target := range p.targets {
			// The rendered HTML has no positions, so this is the first line that contains the target.
			links = append(links, link{name, lineAt(text, max(0, bytes.Index(text, []byte(target)))), path.Dir(name), target, isShipped(name)})
		}
		return nil
	})
	if err != nil {
		return err
	}
	var result error
	for _, l := range links {
		if err := l.check(tree, anchors, listed); err != nil {
			fmt.Fprintf(w, "%s:%d: %s: %v\n", l.file, l.line, l.target, err)
			result = errBroken
		}
	}
	return result
}

// ignored reports whether a directory holds test data, build output or the files of other tools.
func ignored(dir string) bool {
	base := path.Base(dir)
	hidden := strings.HasPrefix(base, ".") && !slices.Contains([]string{".", ".ci", ".github"}, dir)
	return hidden || base == "testdata" || dir == "dist"
}

// isSource reports whether a file is searched for mentions of pages.
func isSource(name string) bool {
	top, _, _ := strings.Cut(name, "/")
	return slices.Contains([]string{"Makefile", "deploy", ".ci", ".github"}, top) ||
		slices.Contains([]string{".go", ".sh", ".py", ".js", ".mjs", ".html"}, path.Ext(name))
}

type link struct {
	file    string
	line    int
	base    string // the directory that a relative target starts from
	target  string
	shipped bool
}

// mention captures a page in the first or the second group. The last alternative consumes other URLs, whose paths may contain "docs" too.
var mention = regexp.MustCompile(`(` + regexp.QuoteMeta(repositoryURL) + `[\w/.-]+\.md(?:#[\w-]+)?)` +
	`|\b(docs/[\w/.-]+\.md(?:#[\w-]+)?)` +
	`|https?://[^\s"]+`)

// mentions returns the links in a file that is not Markdown.
func mentions(file string, text []byte) (links []link) {
	for _, m := range mention.FindAllSubmatchIndex(text, -1) {
		if m[2] >= 0 || m[4] >= 0 {
			links = append(links, link{file, lineAt(text, m[0]), ".", string(text[m[0]:m[1]]), isShipped(file)})
		}
	}
	return links
}

func lineAt(text []byte, offset int) int { return 1 + bytes.Count(text[:offset], []byte("\n")) }

// check returns an error if the link is broken, or is shipped and not listed. Anchors are checked only in Markdown files.
func (l link) check(tree fs.FS, anchors map[string]map[string]bool, listed map[string]bool) error {
	target := l.target
	if rest, ok := strings.CutPrefix(target, repositoryURL); ok {
		target = "/" + rest
	}
	u, err := url.Parse(target)
	if err != nil {
		return err
	}
	var name string
	switch {
	case u.Scheme != "" || u.Host != "":
		return nil
	case u.Path == "":
		name = l.file
	case path.IsAbs(u.Path):
		name = path.Join(".", u.Path)
	default:
		name = path.Join(l.base, u.Path)
	}
	if _, err := fs.Stat(tree, name); err != nil {
		return fmt.Errorf("there is no file %s", name)
	}
	if known, ok := anchors[name]; ok && u.Fragment != "" && !known[u.Fragment] {
		return fmt.Errorf("%s has no such anchor", name)
	}
	entry := (&url.URL{Path: name, Fragment: u.Fragment}).String()
	if l.shipped && name != l.file && path.Ext(name) == ".md" && !listed[entry] {
		return fmt.Errorf("this link is shipped, so it must keep working; add this line to %s:\n%s", releasedFile, entry)
	}
	return nil
}
