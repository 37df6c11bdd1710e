package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/publish"
)

// update publishes the rows of the report, and keeps the document's other rows with their dates and builds.
func (r *report) update(document string) error {
	if len(r.missing) > 0 {
		return fmt.Errorf("%s is unchanged, because these rows failed or were skipped: %s", document, strings.Join(r.missing, ", "))
	}
	merged, err := readPublished(document)
	if err != nil {
		return err
	}
	machines, err := publish.Section(document, "machine")
	if err != nil {
		return err
	}
	for _, s := range r.rows {
		*merged.rowNamed(s.Row) = s
		note := fmt.Sprintf("QuorumKV %s on %s: %s", s.Machine.QuorumKV, s.Finished.Format(time.DateOnly), s.Machine.hardware())
		if sameMachine := strings.HasPrefix(machines, s.Machine.hardware()); !sameMachine && !strings.Contains(machines, note) {
			machines += "\n\n" + note
		}
	}
	return merged.writePages(document, machines)
}

// readPublished is the inverse of report.records.
func readPublished(document string) (*report, error) {
	records, err := publish.Read(document, resultsFile)
	if err != nil {
		return nil, err
	}
	r := &report{size: publishedSize()}
	for i, record := range records {
		if err := r.rowNamed(record["benchmark"]).add(record); err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", resultsFile, i+2, err)
		}
	}
	return r, nil
}

// rowNamed adds the row if the report lacks it.
func (r *report) rowNamed(name string) *saved {
	i := slices.IndexFunc(r.rows, func(s saved) bool { return s.Row == name })
	if i < 0 {
		i, r.rows = len(r.rows), append(r.rows, saved{Row: name, Results: results{}})
	}
	return &r.rows[i]
}

func (s *saved) add(record publish.Record) error {
	date, dateErr := time.Parse(time.DateOnly, record["date"])
	round, roundErr := strconv.Atoi(record["round"])
	value, valueErr := strconv.ParseFloat(record["value"], 64)
	if err := errors.Join(dateErr, roundErr, valueErr); err != nil {
		return err
	}
	system := record["system"]
	switch system {
	case quorumKV:
		s.Machine.QuorumKV = record["version"]
	case etcd:
		s.Machine.Etcd = record["version"]
	default:
		return fmt.Errorf("unknown system %q", system)
	}
	if next := len(s.Results[system]) + 1; round == next {
		s.Results[system] = append(s.Results[system], sample{})
	} else if round < 1 || round > next {
		return fmt.Errorf("round %d is out of order", round)
	}
	s.Finished, s.Results[system][round-1][record["metric"]] = date, value
	return nil
}
