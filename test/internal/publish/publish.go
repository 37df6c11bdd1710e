// Package publish writes measurements into the manual, for "make bench" and "make availability".
//
// A document has sections between the comments "<!-- NAME: begin -->" and "<!-- NAME: end -->". Its raw results are CSV files in the
// directory "benchmarks" beside it. Every file has the columns date, system and version, from which the section "build" is written.
package publish

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Record is a line of a data file, by column.
type Record map[string]string

// Dir returns the directory of a document's data files.
func Dir(document string) string { return filepath.Join(filepath.Dir(document), "benchmarks") }

// Write replaces a data file of the document. The columns follow date, system and version.
func Write(document, file string, columns []string, records []Record) error {
	lines := [][]string{append([]string{"date", "system", "version"}, columns...)}
	for _, record := range records {
		var line []string
		for _, column := range lines[0] {
			line = append(line, record[column])
		}
		lines = append(lines, line)
	}
	var text bytes.Buffer
	if err := csv.NewWriter(&text).WriteAll(lines); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(Dir(document), file), text.Bytes(), 0o666)
}

// Read returns the records of a data file of the document.
func Read(document, file string) (records []Record, err error) {
	text, err := os.ReadFile(filepath.Join(Dir(document), file))
	if err != nil {
		return nil, err
	}
	lines, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	for i := 1; i < len(lines); i++ {
		record := Record{}
		for j, column := range lines[0] {
			record[column] = lines[i][j]
		}
		records = append(records, record)
	}
	return records, nil
}

// StateBuild writes the section "build", which says when and with which versions the document's figures were measured. If the data files
// are from different builds, each file gets its own sentence, so that no figure is attributed to the wrong build.
func StateBuild(document string) error {
	paths, err := filepath.Glob(filepath.Join(Dir(document), "*.csv"))
	if err != nil {
		return err
	}
	var all []Record
	var sentences []string
	for _, path := range paths {
		file := filepath.Base(path)
		records, err := Read(document, file)
		if err != nil {
			return err
		}
		if len(records) > 0 {
			all = append(all, records...)
			sentences = append(sentences, fmt.Sprintf("The figures in `%s` were measured %s.", file, origin(records)))
		}
	}
	if len(sentences) == len(paths) && len(versions(all, "quorumkv")) == 1 && len(versions(all, "etcd")) == 1 {
		sentences = []string{fmt.Sprintf("All figures were measured %s.", origin(all))}
	}
	return Replace(document, "build", strings.Join(sentences, "\n"))
}

func origin(records []Record) string {
	var dates []string
	for _, record := range records {
		dates = append(dates, record["date"])
	}
	first, last := slices.Min(dates), slices.Max(dates)
	when := "on " + first
	if last != first {
		when = "from " + first + " to " + last
	}
	return fmt.Sprintf("%s with QuorumKV %s and etcd %s", when,
		strings.Join(versions(records, "quorumkv"), ", "), strings.Join(versions(records, "etcd"), ", "))
}

func versions(records []Record, system string) (found []string) {
	for _, record := range records {
		if record["system"] == system && !slices.Contains(found, record["version"]) {
			found = append(found, record["version"])
		}
	}
	return found
}

// Version returns the version that the server of a system prints, or the first line of its output if that has another form.
func Version(system, path string) (string, error) {
	out, err := exec.Command(path, "--version").Output()
	if err != nil {
		return "", fmt.Errorf("ask %s for its version: %w", system, err)
	}
	_, text, found := strings.Cut(string(out), system+" Version: ")
	if !found {
		text = string(out)
	}
	text, _, _ = strings.Cut(text, "\n")
	return strings.TrimSpace(text), nil
}

// Replace puts text between the two comments that mark a section of a document.
func Replace(document, section, text string) error {
	before, _, after, err := split(document, section)
	if err == nil {
		err = os.WriteFile(document, []byte(before+"\n\n"+strings.TrimSpace(text)+"\n\n"+after), 0o666)
	}
	if err != nil {
		return fmt.Errorf("write section %s: %w", section, err)
	}
	return nil
}

// Section returns the text of a section of a document.
func Section(document, section string) (string, error) {
	_, text, _, err := split(document, section)
	return strings.TrimSpace(text), err
}

// split cuts a document around the text of a section. The two comments belong to before and after.
func split(document, section string) (before, text, after string, err error) {
	all, err := os.ReadFile(document)
	if err != nil {
		return "", "", "", err
	}
	begin, end := "<!-- "+section+": begin -->", "<!-- "+section+": end -->"
	before, rest, found := strings.Cut(string(all), begin)
	text, after, ended := strings.Cut(rest, end)
	if !found || !ended {
		return "", "", "", fmt.Errorf("%s has no lines %q and %q", document, begin, end)
	}
	return before + begin, text, end + after, nil
}
