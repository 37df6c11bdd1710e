// Command lintnew runs staticcheck on a module of the repository, except for the files that exempt.txt lists.
//
//	go run -C test/tools ./vet/cmd/lintnew test/deploy/chart
//
// The directory is relative to the root of the repository. test/tools/go.mod pins the version of staticcheck.
package main

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/quorumkv/quorumkv/test/tools/internal/repository"
)

//go:embed exempt.txt
var exemptFiles string

var errReported = errors.New("staticcheck reported the problems above")

func main() {
	repository.Enter()
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: lintnew MODULE_DIRECTORY")
		os.Exit(2)
	}
	if err := run(os.Stdout, ".", os.Args[1], strings.Split(exemptFiles, "\n")); err != nil {
		fmt.Fprintln(os.Stderr, "lintnew:", err)
		os.Exit(1)
	}
}

// run checks the module in a directory below root. The names in exempt are relative to root.
func run(w io.Writer, root, module string, exempt []string) error {
	// Only the end of a path is compared. With -trimpath, staticcheck shares its cache between checkouts, and a cached problem
	// carries the path of the checkout in which it was first found.
	covered := func(file string) bool {
		return !slices.ContainsFunc(exempt, func(name string) bool { return strings.HasSuffix(filepath.ToSlash(file), "/"+name) })
	}
	dir := filepath.Join(root, module)
	dirs, err := coveredPackages(dir, covered)
	if err != nil || len(dirs) == 0 {
		return err
	}
	problems, err := staticcheck(dir, dirs)
	if err != nil {
		return err
	}
	var result error
	for _, p := range problems {
		// A package that does not compile is not analysed at all, so that is an error in any file.
		if p.Code == "compile" || covered(p.Location.File) {
			fmt.Fprintf(w, "%s:%d:%d: %s (%s)\n", p.Location.File, p.Location.Line, p.Location.Column, p.Message, p.Code)
			result = errReported
		}
	}
	return result
}

// coveredPackages returns the directories of the packages that have a covered file. The others need no analysis.
func coveredPackages(dir string, covered func(file string) bool) ([]string, error) {
	pkgs, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedFiles, Dir: dir, Tests: true}, "./...")
	if err != nil {
		return nil, fmt.Errorf("list packages: %w", err)
	}
	if n := packages.PrintErrors(pkgs); n > 0 {
		return nil, fmt.Errorf("%d errors in packages", n)
	}
	var dirs []string
	for _, p := range pkgs {
		generatedMain := strings.HasSuffix(p.ID, ".test")
		if !generatedMain && slices.ContainsFunc(p.GoFiles, covered) && !slices.Contains(dirs, p.Dir) {
			dirs = append(dirs, p.Dir)
		}
	}
	return dirs, nil
}

// problem is one line of staticcheck's JSON output.
type problem struct {
	Code, Message string
	Location      struct {
		File         string
		Line, Column int
	}
}

// staticcheck analyses packages of the module in dir.
func staticcheck(dir string, pkgs []string) ([]problem, error) {
	root, err := repository.Root()
	if err != nil {
		return nil, err
	}
	locate := exec.Command("go", "tool", "-n", "staticcheck") // builds the program and prints its path
	locate.Dir, locate.Stderr = filepath.Join(root, "test", "tools"), os.Stderr
	program, err := locate.Output()
	if err != nil {
		return nil, fmt.Errorf("build staticcheck: %w", err)
	}
	cmd := exec.Command(strings.TrimSpace(string(program)), append([]string{"-f", "json"}, pkgs...)...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil && (cmd.ProcessState.ExitCode() != 1 || len(out) == 0) { // exit code 1 with output means that it found problems
		return nil, fmt.Errorf("run staticcheck: %w", err)
	}
	var problems []problem
	for line := range bytes.Lines(out) {
		var p problem
		if err := json.Unmarshal(line, &p); err != nil {
			return nil, fmt.Errorf("read the output of staticcheck: %w", err)
		}
		problems = append(problems, p)
	}
	return problems, nil
}
