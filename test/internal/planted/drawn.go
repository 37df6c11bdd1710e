package planted

import (
	"fmt"
	"strconv"
	"strings"
)

// The tests that draw their data from a seed, as directories of the repository.
const (
	Skewed      = "test/e2e/skewed"
	MemoryLimit = "test/faults/memorylimit"
)

// Drawn is a seed that finds a bug, although its test was not written for that bug.
type Drawn struct {
	Package string
	Seed    uint64
	Failure string // a part of the test's message
}

func (d *Drawn) String() string { return fmt.Sprintf("seed %d of %s", d.Seed, d.Package) }

func parseDrawn(text string) (*Drawn, error) {
	pkg, rest, _ := strings.Cut(text, " ")
	number, failure, _ := strings.Cut(rest, " ")
	seed, err := strconv.ParseUint(number, 10, 64)
	known := pkg == Skewed || pkg == MemoryLimit
	if !known || err != nil || failure == "" {
		return nil, fmt.Errorf(`"drawn" needs %s or %s, a seed and a message`, Skewed, MemoryLimit)
	}
	return &Drawn{Package: pkg, Seed: seed, Failure: failure}, nil
}
