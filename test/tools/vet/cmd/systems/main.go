// Command systems checks that the programs compile for the systems that they are offered for, and that everything which make test
// uses outside Linux compiles for macOS.
//
//	go run -C test/tools ./vet/cmd/systems
//
// It reads types and generates no code: a compiler for each system would take minutes where nothing is built yet.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/quorumkv/quorumkv/test/tools/internal/repository"
)

const module = "github.com/quorumkv/quorumkv/"

// offer is what there is for one system.
type offer struct {
	system, processor string
	dir               string // of the module
	patterns          []string
	tests             bool
}

// offers are the programs of each system. 64-bit processors share all sources that depend on the system, except some of
// the dependencies'.
var offers = []offer{
	{system: "linux", processor: "arm64", patterns: []string{"./cmd/quorumkv", "./cmd/quorumctl"}},
	{system: "freebsd", processor: "amd64", patterns: []string{"./cmd/quorumkv", "./cmd/quorumctl"}},
	{system: "windows", processor: "amd64", patterns: []string{"./cmd/quorumctl"}},
	{system: "darwin", processor: "arm64", tests: true, patterns: []string{"./..."}},
	{system: "darwin", processor: "arm64", tests: true, dir: "test/tools", patterns: []string{"./sim/...", "./internal/...", "./steps"}},
	{system: "darwin", processor: "arm64", tests: true, dir: "test", patterns: []string{"./internal/planted"}},
}

var errBroken = errors.New("the programs do not compile for the systems above")

func main() {
	repository.Enter()
	root, err := os.Getwd()
	if err == nil {
		err = run(os.Stdout, root, offers)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "systems:", err)
		os.Exit(1)
	}
}

func run(w io.Writer, root string, offers []offer) error {
	var result error
	for _, o := range offers {
		pkgs, err := packages.Load(&packages.Config{
			Mode:      packages.LoadAllSyntax,
			Dir:       filepath.Join(root, o.dir),
			Tests:     o.tests,
			Env:       append(os.Environ(), "GOOS="+o.system, "GOARCH="+o.processor, "CGO_ENABLED=0"),
			ParseFile: parseFor(root),
		}, o.patterns...)
		if err != nil {
			return fmt.Errorf("load for %s/%s: %w", o.system, o.processor, err)
		}
		packages.Visit(pkgs, nil, func(p *packages.Package) {
			// The generated main package of a test is outside the repository, and a pattern without a match is named after itself.
			if !strings.HasPrefix(p.ID, module) && !strings.HasPrefix(p.ID, "./") || strings.HasSuffix(p.ID, ".test") {
				return
			}
			for _, e := range p.Errors {
				fmt.Fprintf(w, "%s/%s: %v\n", o.system, o.processor, e)
				result = errBroken
			}
		})
	}
	return result
}

// parseFor reads this module's files whole. Of others only what they offer counts, not how they do it.
func parseFor(root string) func(*token.FileSet, string, []byte) (*ast.File, error) {
	return func(fset *token.FileSet, name string, source []byte) (*ast.File, error) {
		file, err := parser.ParseFile(fset, name, source, parser.SkipObjectResolution)
		if file != nil && !strings.HasPrefix(name, root+string(filepath.Separator)) {
			for _, d := range file.Decls {
				if f, ok := d.(*ast.FuncDecl); ok {
					f.Body = nil
				}
			}
		}
		return file, err
	}
}
