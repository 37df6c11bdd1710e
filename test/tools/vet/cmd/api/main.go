// Command api fails if the documented Go API has changed incompatibly since the previous release.
//
//	go run -C test/tools ./vet/cmd/api                  # compare the working tree with the baseline
//	go run -C test/tools ./vet/cmd/api -record CHECKOUT # replace the baseline with the API of another checkout
//
// The API consists of the packages that docs/embedding.md names, and golang.org/x/exp/apidiff decides what is incompatible. A new
// method in a generated gRPC interface is allowed, and so are the changes that accepted.txt lists.
//
// The baseline is checked in as baseline.zip, so the comparison does not need the git history.
// CONTRIBUTING.md says when to record it again.
package main

import (
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/quorumkv/quorumkv/test/tools/internal/repository"
)

const baselineFile = "test/tools/vet/cmd/api/baseline.zip"

//go:embed accepted.txt
var accepted string

var errIncompatible = errors.New("the documented API is not compatible with the previous release\n" +
	"Keep the old name or signature. If no program that follows the manual can use it, list the change in accepted.txt")

func main() {
	repository.Enter()
	checkout := flag.String("record", "", "replace the baseline with the API of the checkout in this `directory`")
	flag.Parse()
	var err error
	if *checkout != "" {
		err = record(*checkout, baselineFile)
	} else {
		err = check(os.Stdout, ".", baselineFile, accepted)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "api:", err)
		os.Exit(1)
	}
}

// check prints the incompatible changes between the baseline in file and the module in dir, except for the lines of accepted.
func check(w io.Writer, dir, file, accepted string) error {
	before, err := readBaseline(dir, file)
	if err != nil {
		return err
	}
	after, err := loadPackages(dir, packages.NeedTypes, "./...") // export data from the build cache
	if err != nil {
		return err
	}
	changes := incompatibleChanges(before, after)
	exceptions := strings.Split(accepted, "\n")
	var result error
	for _, change := range changes {
		if !slices.Contains(exceptions, change) {
			fmt.Fprintln(w, change)
			result = errIncompatible
		}
	}
	for _, line := range exceptions {
		if line != "" && !strings.HasPrefix(line, "#") && !slices.Contains(changes, line) {
			result = errors.Join(result, fmt.Errorf("accepted.txt lists a change that does not exist: %s", line))
		}
	}
	return result
}
