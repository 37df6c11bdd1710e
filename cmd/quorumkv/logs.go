package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc/grpclog"

	"github.com/quorumkv/quorumkv/internal/cli/logrotation"
	"github.com/quorumkv/quorumkv/server"
)

// logs is the process's logger and what it writes to.
type logs struct {
	hclog.Logger
	outputs []*output
	files   []io.Closer
	stderr  bool // stderr is among the outputs
}

func openLogs(cfg server.Config) (*logs, error) {
	l := &logs{}
	var all []io.Writer
	add := func(f io.Writer) {
		o := newOutput(f, func(missing int) []byte { return missingLine(cfg, missing) })
		l.outputs = append(l.outputs, o)
		all = append(all, o)
	}
	for _, name := range cfg.LogOutputs {
		switch name {
		case "stderr", "default":
			if !l.stderr {
				add(os.Stderr)
			}
			l.stderr = true
		case "stdout":
			add(os.Stdout)
		default:
			f, err := openLogOutput(name, cfg)
			if err != nil {
				return nil, errors.Join(fmt.Errorf("open log-outputs: %w", err), l.Close())
			}
			l.files = append(l.files, f)
			add(&logFile{Writer: f, failed: func(err error) { sayLast(os.Stderr, failureLine(cfg, name, err)) }})
		}
	}
	l.Logger = newLogger(cfg, io.MultiWriter(all...))
	return l, nil
}

// logFile reports the first write error of a file, for example of a rotation that cannot rename it. The notice about dropped lines goes
// to the same file, so nobody would see that.
type logFile struct {
	io.Writer
	failed func(error) // nil once it has been called
}

func (f *logFile) Write(lines []byte) (int, error) {
	n, err := f.Writer.Write(lines)
	if err != nil && f.failed != nil {
		f.failed(err)
		f.failed = nil
	}
	return n, err
}

// failureLine reports a log file that cannot be written, in the form of the log and whatever its level.
func failureLine(cfg server.Config, name string, err error) string {
	var line strings.Builder
	cfg.LogLevel = "error"
	newLogger(cfg, &line).Error("failed to write to a log file: its lines are dropped until a write succeeds", "file", name, "error", err)
	return strings.TrimSuffix(line.String(), "\n")
}

// openLogOutput opens a file of --log-outputs, with rotation if that is enabled and possible.
func openLogOutput(name string, cfg server.Config) (io.WriteCloser, error) {
	if !cfg.EnableLogRotation || !logrotation.Applies(name) {
		return openLogFile(name)
	}
	limits, _, err := logrotation.Parse(cfg.LogRotationConfigJSON)
	if err != nil {
		return nil, err
	}
	return logrotation.Open(name, limits)
}

// openLogFile opens a file to append to. A named pipe is opened for reading as well: it would be waited for until another
// process reads it.
func openLogFile(name string) (*os.File, error) {
	access := os.O_WRONLY
	if info, err := os.Stat(name); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
		access = os.O_RDWR
	}
	return os.OpenFile(name, os.O_CREATE|os.O_APPEND|access, 0o640)
}

// missingLine is the notice for dropped lines, in the form of the log and whatever its level.
func missingLine(cfg server.Config, missing int) []byte {
	var line bytes.Buffer
	cfg.LogLevel = "warn"
	newLogger(cfg, &line).Warn("log lines were dropped: the log output was blocked, or the disk was full", "lines", missing)
	return line.Bytes()
}

// takeGRPC takes over what gRPC and the JSON gateway would write to stderr. Their errors are those of single clients, who
// hear of them: nobody else needs to.
func (l *logs) takeGRPC() {
	errors := l.Named("grpc").StandardWriter(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug})
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, errors))
}

// Close waits a moment for those who read the log.
func (l *logs) Close() error {
	finish(l.outputs...)
	var err error
	for _, f := range l.files {
		err = errors.Join(err, f.Close())
	}
	return err
}
