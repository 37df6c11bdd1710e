package lifecycle

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestFailedRunKeepsEvidence uses a server that prints more lines than a failure shows, and exits.
func TestFailedRunKeepsEvidence(t *testing.T) {
	programs := programsUnderTest(t)
	programs.Server = filepath.Join(t.TempDir(), "server")
	testkit.Must(t, os.WriteFile(programs.Server, []byte("#!/bin/sh\necho first line; seq 100; exit 1\n"), 0o700))
	var failure *Failure
	t.Run("run", func(t *testing.T) { failure = Run(t, NewPlan(ciSeeds[0]), programs) }) // its temporary files are removed
	if failure == nil {
		t.Fatal("the run has passed")
	}
	defer os.RemoveAll(failure.Evidence)
	for pattern, want := range map[string]string{"violation.txt": failure.Error(), "commands.txt": "start ", "*.log": "first line\n1\n"} {
		paths, err := filepath.Glob(filepath.Join(failure.Evidence, pattern))
		testkit.Must(t, err)
		var all strings.Builder
		for _, path := range paths {
			text, err := os.ReadFile(path)
			testkit.Must(t, err)
			all.Write(text)
		}
		if !strings.Contains(all.String(), want) {
			t.Errorf("%s lacks %q:\n%s", pattern, want, &all)
		}
	}
}
