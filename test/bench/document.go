package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// assetsDir returns the directory that holds the raw results and the charts of a document.
func assetsDir(document string) string { return filepath.Join(filepath.Dir(document), "benchmarks") }

// resultsFile returns the file that holds the raw results of a document.
func resultsFile(document string) string { return filepath.Join(assetsDir(document), "results.md") }

// publish writes the summaries to the document and the raw results to its results file. It skips every section that has a row which
// was not selected.
func (r *report) publish(document string, selected []string) error {
	for _, s := range sections {
		if !s.selectedBy(selected) {
			continue
		}
		var summary, raw strings.Builder
		part := r.of(s)
		part.writeSummary(&summary, s, false)
		part.writeOrigin(&raw)
		raw.WriteString("\n")
		part.writeDetail(&raw)
		if err := replaceSection(document, s.name, summary.String()); err != nil {
			return err
		}
		if err := replaceSection(resultsFile(document), s.name, raw.String()); err != nil {
			return err
		}
	}
	return nil
}

// replaceSection puts text between the two comments that mark a section of a document.
func replaceSection(path, section, text string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("write section %s: %w", section, err)
	}
	begin, end := "<!-- "+section+": begin -->", "<!-- "+section+": end -->"
	before, rest, found := strings.Cut(string(old), begin)
	_, after, ended := strings.Cut(rest, end)
	if !found || !ended {
		return fmt.Errorf("write section %s: %s has no lines %q and %q", section, path, begin, end)
	}
	all := before + begin + "\n\n" + strings.TrimSpace(text) + "\n\n" + end + after
	if err := os.WriteFile(path, []byte(all), 0o666); err != nil {
		return fmt.Errorf("write section %s: %w", section, err)
	}
	return nil
}
