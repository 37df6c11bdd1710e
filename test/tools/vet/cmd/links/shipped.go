package main

import (
	"go/scanner"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// isShipped reports whether users install a file, or a program that is built from it. A new source file or deployment file is shipped
// unless it is listed here.
func isShipped(name string) bool {
	top, _, _ := strings.Cut(name, "/")
	switch {
	case slices.Contains([]string{"Makefile", ".ci", ".github", "docs", "examples", "test"}, top), strings.HasSuffix(name, "_test.go"):
		return false
	case top == "deploy":
		return path.Ext(name) != ".go" && !strings.HasPrefix(name, "deploy/ansible/tests/") &&
			name != "deploy/README.md" && name != "deploy/package/dist.sh"
	}
	return path.Ext(name) != ".md"
}

// pageName matches a string that is nothing but the name of a page. Programs append such strings to diagrpc.ManualURL.
var pageName = regexp.MustCompile(`^\w[\w/-]*\.md(#[\w-]+)?$`)

// escapes turns escaped white space into spaces, so that a link after it starts a word.
var escapes = strings.NewReplacer(`\n`, " ", `\t`, " ")

// programLinks returns the links in a Go file of a program. Only the links in strings are shipped.
func programLinks(name string, text []byte) (links []link) {
	file := token.NewFileSet().AddFile(name, -1, len(text))
	var s scanner.Scanner
	s.Init(file, text, nil, scanner.ScanComments)
	for pos, kind, literal := s.Scan(); kind != token.EOF; pos, kind, literal = s.Scan() {
		found := mentions(name, []byte(escapes.Replace(literal)))
		if value, _ := strconv.Unquote(literal); len(found) == 0 && pageName.MatchString(value) {
			found = []link{{file: name, line: 1, base: "docs", target: value}}
		}
		for _, l := range found {
			l.line += file.Line(pos) - 1
			l.shipped = kind == token.STRING
			links = append(links, l)
		}
	}
	return links
}
