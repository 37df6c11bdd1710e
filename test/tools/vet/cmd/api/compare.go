package main

import (
	"fmt"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

const module = "github.com/quorumkv/quorumkv/"

// loadPackages loads names, files and whatever else mode asks for. An error in any package is an error.
func loadPackages(dir string, mode packages.LoadMode, pattern string) ([]*packages.Package, error) {
	pkgs, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedFiles | mode, Dir: dir}, pattern)
	if err != nil {
		return nil, fmt.Errorf("load packages: %w", err)
	}
	if n := packages.PrintErrors(pkgs); n > 0 {
		return nil, fmt.Errorf("%d errors in packages", n)
	}
	return pkgs, nil
}

// documented lists the packages that docs/embedding.md offers to users.
var documented = []string{
	"server", "server/configfile", "server/servertest",
	"server/drillpb", "server/v3electionpb", "server/v3lockpb", "transport/peerpb",
}

func isDocumented(importPath string) bool {
	return slices.Contains(documented, strings.TrimPrefix(importPath, module))
}

func isInternal(importPath string) bool {
	return slices.Contains(strings.Split(importPath, "/"), "internal")
}

// incompatibleChanges returns one line for each change, in sorted order.
func incompatibleChanges(before []*types.Package, after []*packages.Package) []string {
	current := map[string]*packages.Package{}
	for _, p := range after {
		current[p.PkgPath] = p
	}
	for _, old := range before {
		if p := current[old.Path()]; p != nil {
			undoMoves(old, p.Types)
		}
	}
	var lines []string
	for _, old := range before {
		name := strings.TrimPrefix(old.Path(), module)
		p := current[old.Path()]
		if p == nil {
			lines = append(lines, name+": package removed")
			continue
		}
		for _, c := range apidiff.Changes(old, p.Types).Changes {
			if !c.Compatible && !isNewRPC(p, c.Message) {
				lines = append(lines, name+": "+strings.ReplaceAll(c.Message, module, ""))
			}
		}
	}
	slices.Sort(lines)
	return lines
}

// undoMoves handles a type that has moved to an internal package and left an alias behind. Users cannot tell the difference, but apidiff
// reports a changed type. undoMoves gives the type its old package and name, so that apidiff compares its fields and methods instead.
func undoMoves(old, current *types.Package) {
	for _, name := range old.Scope().Names() {
		was, _ := old.Scope().Lookup(name).(*types.TypeName)
		is, _ := current.Scope().Lookup(name).(*types.TypeName)
		if was == nil || is == nil || was.IsAlias() || !is.IsAlias() {
			continue
		}
		if moved, ok := types.Unalias(is.Type()).(*types.Named); ok && moved.Obj().Pkg() != nil && isInternal(moved.Obj().Pkg().Path()) {
			*moved.Obj() = *types.NewTypeName(is.Pos(), current, name, moved)
		}
	}
}

// isNewRPC reports whether a message of apidiff, such as "PeerClient.Ping: added", is about a new method of a generated gRPC interface.
func isNewRPC(p *packages.Package, message string) bool {
	method, added := strings.CutSuffix(message, ": added")
	name, _, _ := strings.Cut(method, ".")
	object := p.Types.Scope().Lookup(name)
	return added && object != nil && strings.HasSuffix(p.Fset.Position(object.Pos()).Filename, "_grpc.pb.go")
}
