// Command retest runs a selection of tests, which it finds in their source code.
//
//	go run -C test/tools ./retest sized [FLAG...]            # the product's tests that -short shrinks or skips, at full size
//	go run -C test/tools ./retest changed COMMIT [FLAG...]   # the tests that changed since COMMIT, while all processors are busy
//
// The flags are passed to go test. A test is also selected through the helpers in its package's test files; see [testPackage.reaching].
package main

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"

	"github.com/quorumkv/quorumkv/test/tools/internal/repository"
)

func main() {
	log.SetFlags(0)
	repository.Enter()
	var (
		selected []selection
		err      error
	)
	args := os.Args[1:]
	switch {
	case len(args) >= 1 && args[0] == "sized":
		selected, err = sizedTests()
		args = args[1:]
	case len(args) >= 2 && args[0] == "changed":
		selected, err = changedTests(args[1])
		args = args[2:]
		occupyProcessors()
	default:
		log.Fatal("usage: retest sized [FLAG...] | retest changed COMMIT [FLAG...]")
	}
	if err != nil {
		log.Fatal("retest: ", err)
	}
	failed := false
	for _, s := range selected {
		failed = s.run(args) != nil || failed
	}
	if failed {
		os.Exit(1)
	}
}

// selection names some tests of one package.
type selection struct {
	dir   string
	tests []string
}

// longSuites matches the directories whose long tests take minutes to hours. Only their other tests are repeated.
var longSuites = regexp.MustCompile(`^test/(faults|bench|deploy|e2e/(states|etcdtests|drills/))`)

// run leaves it to go test to describe a failure.
func (s selection) run(flags []string) error {
	fmt.Printf("%s: %s\n", s.dir, strings.Join(s.tests, " "))
	if longSuites.MatchString(s.dir) {
		flags = append([]string{"-short"}, flags...)
	}
	cmd := exec.Command("go", append([]string{"test", "-run", "^(" + strings.Join(s.tests, "|") + ")$"}, flags...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, os.Stdout, os.Stderr
	return cmd.Run()
}

// occupyProcessors competes for every processor until this process ends. Most races in tests show only when goroutines are delayed.
func occupyProcessors() {
	for range runtime.NumCPU() {
		go func() {
			for sum := 0; ; sum++ {
			}
		}()
	}
}
