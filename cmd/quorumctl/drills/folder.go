package drills

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	drillreport "github.com/quorumkv/quorumkv/internal/drill/report"
)

// historyFile is a drill's history; beside it are the files of package report.
const historyFile = "history.jsonl.gz"

// reportFolder is where a drill leaves what it has found.
type reportFolder struct {
	path string
	made bool // by us
	logs []string
}

// newReportFolder makes the folder before the drill begins, so that a user who cannot write there learns it early.
func newReportFolder(path, name string) (*reportFolder, error) {
	if path == "" {
		path = "drill-" + name + "-" + time.Now().Format("20060102-150405")
	}
	entries, err := os.ReadDir(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := os.MkdirAll(path, 0o755); err != nil {
			return nil, fmt.Errorf("create the report directory: %w; specify another one with --report", err)
		}
		return &reportFolder{path: path, made: true}, nil
	case err != nil:
		return nil, fmt.Errorf("read the report directory: %w; specify a new or empty directory with --report", err)
	case len(entries) > 0:
		return nil, fmt.Errorf("the report directory %s is not empty; specify a new one with --report", path)
	}
	return &reportFolder{path: path}, nil
}

// abandon removes the folder if newReportFolder made it and it is empty.
func (f *reportFolder) abandon() {
	if f.made && len(f.logs) == 0 {
		os.Remove(f.path)
	}
}

// mention adds to an error that there are logs to look into, if there are.
func (f *reportFolder) mention(err error) error {
	if len(f.logs) == 0 {
		return err
	}
	var told *exit.Error
	if !errors.As(err, &told) {
		told = exit.Errorf(exitNotRun, "%w", err)
	}
	return told.Hint("the members' logs are in %s", f.path)
}

// takeLogs copies what the members logged. What cannot be copied is left out: the drill's result does not depend on it.
func (f *reportFolder) takeLogs(c *Cluster) {
	for i, m := range c.Members() {
		from, err := os.Open(c.Processes().Log(i))
		if err != nil {
			continue
		}
		path := filepath.Join(f.path, m.Name+".log")
		if f.create(path, func(w io.Writer) error { _, err := io.Copy(w, from); return err }) == nil {
			f.logs = append(f.logs, path)
		}
		from.Close()
	}
}

func (f *reportFolder) write(r *drillreport.Report, h *history.History) error {
	err := f.create(filepath.Join(f.path, historyFile), func(w io.Writer) error { return writeHistory(w, h) })
	if err == nil {
		err = r.Write(f.path)
	}
	if err != nil {
		return fmt.Errorf("the drill finished (%s), but its report could not be written: %w", r.Verdict, err)
	}
	return nil
}

// create writes a file, and takes it away again when that fails.
func (f *reportFolder) create(path string, write func(io.Writer) error) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	err = errors.Join(write(file), file.Close())
	if err != nil {
		os.Remove(path)
	}
	return err
}

func (f *reportFolder) copyReport(w io.Writer) error {
	file, err := os.Open(filepath.Join(f.path, drillreport.DataName))
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.Copy(w, file)
	return err
}

// lines say what is where, and what it is for.
func (f *reportFolder) lines() []string {
	lines := []string{
		"report   " + filepath.Join(f.path, drillreport.PageName),
		"data     " + filepath.Join(f.path, drillreport.DataName),
		"history  " + filepath.Join(f.path, historyFile) + "  (check it again: quorumctl drill check " + shellword.Quote(f.path) + ")",
	}
	for _, path := range f.logs {
		lines = append(lines, "log      "+path)
	}
	return lines
}

func writeHistory(w io.Writer, h *history.History) error {
	z := gzip.NewWriter(w)
	return errors.Join(history.Write(z, h), z.Close())
}

// readHistory reads the history of a drill's folder, or of a file with or without compression.
func readHistory(path string) (*history.History, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, historyFile)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open the history: %w; specify the report directory of a drill", err)
	}
	defer file.Close()
	var in io.Reader = file
	if filepath.Ext(path) == ".gz" {
		if in, err = gzip.NewReader(file); err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
	}
	h, err := history.Read(in)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return h, nil
}
