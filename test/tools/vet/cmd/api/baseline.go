package main

import (
	"archive/zip"
	"bytes"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// The baseline is a zip file of Go source without comments and function bodies, with a directory for each import path. Export data
// would be many times larger, and its format changes between Go releases.

// record writes the documented packages of the module in dir to a baseline, with the packages of that module that they import.
func record(dir, file string) error {
	pkgs, err := loadPackages(dir, packages.NeedImports|packages.NeedDeps, "./...")
	if err != nil {
		return err
	}
	var data bytes.Buffer
	archive := zip.NewWriter(&data)
	for p := range packages.Postorder(slices.DeleteFunc(pkgs, func(p *packages.Package) bool { return !isDocumented(p.PkgPath) })) {
		if !strings.HasPrefix(p.PkgPath, module) {
			continue
		}
		for _, name := range p.GoFiles {
			if err := addDeclarations(archive, p.PkgPath, name); err != nil {
				return err
			}
		}
	}
	if err := archive.Close(); err != nil {
		return err
	}
	return os.WriteFile(file, data.Bytes(), 0o644)
}

func addDeclarations(archive *zip.Writer, importPath, name string) error {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, name, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok {
			f.Body = &ast.BlockStmt{}
		}
	}
	w, err := archive.Create(path.Join(importPath, filepath.Base(name)))
	if err != nil {
		return err
	}
	return format.Node(w, fset, file)
}

// baseline type-checks the recorded packages. It implements types.Importer.
type baseline struct {
	fset    *token.FileSet
	files   map[string][]*ast.File    // by import path
	checked map[string]*types.Package // includes the dependencies
}

// readBaseline returns the documented packages that record wrote. The module in dir provides their dependencies.
func readBaseline(dir, file string) ([]*types.Package, error) {
	b := &baseline{token.NewFileSet(), map[string][]*ast.File{}, map[string]*types.Package{"unsafe": types.Unsafe}}
	imports, err := b.parse(file)
	if err != nil {
		return nil, fmt.Errorf("read the baseline: %w", err)
	}
	dependencies, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes, Dir: dir}, imports...)
	if err != nil {
		return nil, fmt.Errorf("load the dependencies of the baseline: %w", err)
	}
	for _, p := range dependencies {
		if len(p.Errors) == 0 {
			b.checked[p.PkgPath] = p.Types
		}
	}
	var pkgs []*types.Package
	for importPath := range b.files {
		if isDocumented(importPath) {
			pkgs = append(pkgs, b.check(importPath))
		}
	}
	return pkgs, nil
}

// parse fills b.files, and returns the imports from other modules.
func (b *baseline) parse(file string) ([]string, error) {
	archive, err := zip.OpenReader(file)
	if err != nil {
		return nil, err
	}
	defer archive.Close()
	imports := map[string]bool{}
	for _, f := range archive.File {
		source, err := fs.ReadFile(archive, f.Name)
		if err != nil {
			return nil, err
		}
		parsed, err := parser.ParseFile(b.fset, f.Name, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		b.files[path.Dir(f.Name)] = append(b.files[path.Dir(f.Name)], parsed)
		for _, spec := range parsed.Imports {
			if importPath := strings.Trim(spec.Path.Value, `"`); !strings.HasPrefix(importPath, module) {
				imports[importPath] = true
			}
		}
	}
	return slices.Collect(maps.Keys(imports)), nil
}

// check type-checks a recorded package. It ignores errors, because a dependency may have been dropped since the release, or be missing on
// this platform. If that affects an exported declaration, its type is invalid and the comparison reports it as changed.
func (b *baseline) check(importPath string) *types.Package {
	if b.checked[importPath] == nil {
		config := types.Config{Importer: b, IgnoreFuncBodies: true, Error: func(error) {}}
		b.checked[importPath], _ = config.Check(importPath, b.fset, b.files[importPath], nil)
	}
	return b.checked[importPath]
}

func (b *baseline) Import(importPath string) (*types.Package, error) {
	if b.checked[importPath] == nil && b.files[importPath] == nil {
		return nil, fmt.Errorf("package %s is not available", importPath)
	}
	return b.check(importPath), nil
}
