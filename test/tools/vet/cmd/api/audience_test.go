package main

import (
	"go/parser"
	"go/token"
	"strings"
	"testing"
)

const (
	forUsers    = "This package is meant for users"
	notForUsers = "This package is an implementation detail of QuorumKV and is not meant for users."
)

// Every package that another module can import says in its comment whether it is meant for users, and the check covers those that are.
func TestPackageCommentsNameTheirAudience(t *testing.T) {
	pkgs, err := loadPackages("../../../../..", 0, "./...")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, p := range pkgs {
		if p.Name == "main" || len(p.GoFiles) == 0 || isInternal(p.PkgPath) {
			continue
		}
		want, other := notForUsers, forUsers
		if isDocumented(p.PkgPath) {
			want, other = forUsers, notForUsers
			found++
		}
		var words []string
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.PackageClauseOnly|parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}
			words = append(words, strings.Fields(file.Doc.Text())...)
		}
		comment := strings.Join(words, " ")
		if !strings.Contains(comment, want) || strings.Contains(comment, other) {
			t.Errorf("the package comment of %s must say %q, and not %q", p.PkgPath, want, other)
		}
	}
	if found != len(documented) {
		t.Errorf("found %d of the documented packages %v", found, documented)
	}
}
