package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
)

// declaration is a function, a method, or a group of types, constants or variables in a test file.
type declaration struct {
	file        string
	first, last int // lines
	names       []string
	isTest      bool
	// uses has each identifier in the declaration, and each selector of the form "a.b".
	uses map[string]bool
}

// testPackage is the declarations in the test files of one directory.
type testPackage []declaration

func parseTests(dir string) (p testPackage, err error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}
	positions := token.NewFileSet()
	for _, path := range paths {
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, node := range file.Decls {
			d := declaration{file: path, first: positions.Position(node.Pos()).Line, last: positions.Position(node.End()).Line}
			d.names, d.isTest = namesOf(node)
			d.uses = usesOf(node)
			p = append(p, d)
		}
	}
	return p, nil
}

func namesOf(node ast.Decl) (names []string, isTest bool) {
	switch node := node.(type) {
	case *ast.FuncDecl:
		name := node.Name.Name
		return []string{name}, node.Recv == nil && strings.HasPrefix(name, "Test") && name != "TestMain"
	case *ast.GenDecl:
		for _, spec := range node.Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				names = append(names, spec.Name.Name)
			case *ast.ValueSpec:
				for _, name := range spec.Names {
					names = append(names, name.Name)
				}
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "_" }), false
}

func usesOf(node ast.Decl) map[string]bool {
	uses := map[string]bool{}
	for n := range ast.Preorder(node) {
		switch n := n.(type) {
		case *ast.Ident:
			uses[n.Name] = true
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok {
				uses[x.Name+"."+n.Sel.Name] = true
			}
		}
	}
	return uses
}

// reaching returns the tests that match, or that use a matching declaration, directly or through others. It goes by names and not by
// types, so it can return too many tests.
func (p testPackage) reaching(matches func(declaration) bool) (tests []string) {
	var queue, rest []declaration
	for _, d := range p {
		if matches(d) {
			queue = append(queue, d)
		} else {
			rest = append(rest, d)
		}
	}
	for ; len(queue) > 0; queue = queue[1:] {
		reached := queue[0]
		if reached.isTest {
			tests = append(tests, reached.names[0])
		}
		rest = slices.DeleteFunc(rest, func(d declaration) bool {
			uses := slices.ContainsFunc(reached.names, func(name string) bool { return d.uses[name] })
			if uses {
				queue = append(queue, d)
			}
			return uses
		})
	}
	slices.Sort(tests)
	return tests
}
