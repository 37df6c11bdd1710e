package drills

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// ran is how a command ended.
type ran struct {
	code           int
	stdout, stderr string
}

// quorumctl runs our own client until its end.
func quorumctl(t *testing.T, args ...string) ran {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), cluster.Quorumctl(t), args...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Fatalf("run quorumctl %v: %v", args, err)
	}
	if crash := cluster.FindCrash(errs.String()); crash != "" {
		t.Errorf("quorumctl %v: %s", args, crash)
	}
	return ran{code: cmd.ProcessState.ExitCode(), stdout: out.String(), stderr: errs.String()}
}

// readReport reads what a drill left, and fails the test if one of the drill's own members has crashed or exited by itself.
func readReport(t *testing.T, dir string) *report.Report {
	t.Helper()
	r := parseReport(t, dir)
	for _, crash := range crashesIn(t, dir, r) {
		t.Error(crash)
	}
	return r
}

// crashesIn returns the unexpected exits in a report, and the crashes in the server logs beside it.
func crashesIn(t *testing.T, dir string, r *report.Report) (crashes []string) {
	t.Helper()
	for _, note := range r.Notes {
		if strings.Contains(note, "exited unexpectedly") {
			crashes = append(crashes, note)
		}
	}
	logs, err := filepath.Glob(filepath.Join(dir, "*.log"))
	testkit.Must(t, err)
	for _, path := range logs {
		text, err := os.ReadFile(path)
		testkit.Must(t, err)
		if crash := cluster.FindCrash(string(text)); crash != "" {
			crashes = append(crashes, filepath.Base(path)+": "+crash)
		}
	}
	return crashes
}

func parseReport(t *testing.T, dir string) *report.Report {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "report.json"))
	if err != nil {
		t.Fatal(err)
	}
	r := &report.Report{}
	if err := json.Unmarshal(text, r); err != nil {
		t.Fatal(err)
	}
	return r
}
