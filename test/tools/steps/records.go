package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

type outcome string

const (
	suiteNotRun     outcome = "not run"
	suiteUnfinished outcome = "unfinished" // interrupted, or still running
	suiteSkipped    outcome = "SKIPPED"
	suitePartial    outcome = "PARTIAL" // the tests that the machine could run have passed
	suiteFailed     outcome = "FAILED"
	suitePassed     outcome = "passed"
)

// record describes the latest run of a suite.
type record struct {
	checkout
	Outcome  outcome
	Took     time.Duration
	Options  string   // the variables on make's command line, which can shrink a suite
	FailedAt []string // the commits of all failed runs, so that a retry hides no failure
}

func (r record) passedAtOneOf(commits []string) bool {
	return r.Outcome == suitePassed && !r.Dirty && slices.Contains(commits, r.Commit)
}

// recordDir has the record of each suite, and the log of each run.
const recordDir = "suite-results"

func recordPath(suite string) string { return filepath.Join(recordDir, suite+".json") }

func loadRecord(suite string) (r record, err error) {
	text, err := os.ReadFile(recordPath(suite))
	if errors.Is(err, fs.ErrNotExist) {
		return record{Outcome: suiteNotRun}, nil
	}
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, fmt.Errorf("read %s: %w\nDelete the file to run the suite again", recordPath(suite), err)
	}
	return r, nil
}

// saveRecord replaces a suite's record, but keeps the list of failed runs.
func saveRecord(suite string, r record) error {
	previous, err := loadRecord(suite)
	if err != nil {
		return err
	}
	r.FailedAt = previous.FailedAt
	if r.Outcome == suiteFailed && !r.Dirty {
		r.FailedAt = append(r.FailedAt, r.Commit)
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(recordDir, 0o777); err != nil {
		return err
	}
	temporary := recordPath(suite) + ".tmp"
	if err := os.WriteFile(temporary, text, 0o666); err != nil {
		return err
	}
	return os.Rename(temporary, recordPath(suite))
}
