// Package slogger adapts a log/slog logger to hclog, the logging interface of the server's packages.
package slogger

import (
	"context"
	"io"
	"log"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
)

// levels maps hclog's levels to slog's, from the most verbose to the least.
var levels = [...]slog.Level{
	hclog.NoLevel: slog.LevelInfo,
	hclog.Trace:   slog.LevelDebug - 4,
	hclog.Debug:   slog.LevelDebug,
	hclog.Info:    slog.LevelInfo,
	hclog.Warn:    slog.LevelWarn,
	hclog.Error:   slog.LevelError,
}

// New returns a logger that writes to the handler of to, which decides what levels are enabled. The name of a sublogger becomes the
// attribute "logger". A nil logger discards everything.
func New(to *slog.Logger) hclog.Logger {
	if to == nil {
		return hclog.NewNullLogger()
	}
	return logger{handler: to.Handler()}
}

type logger struct {
	handler slog.Handler
	name    string
	implied []any
}

func (l logger) enabled(level hclog.Level) bool {
	return level < hclog.Off && l.handler.Enabled(context.Background(), levels[level])
}

// log must be called directly by a method of hclog.Logger, so that the record has the source position of that method's caller.
func (l logger) log(level hclog.Level, msg string, args []any) {
	if !l.enabled(level) {
		return
	}
	var caller [1]uintptr
	runtime.Callers(3, caller[:])
	r := slog.NewRecord(time.Now(), levels[level], msg, caller[0])
	if l.name != "" {
		r.AddAttrs(slog.String("logger", l.name))
	}
	r.Add(l.implied...)
	r.Add(args...)
	_ = l.handler.Handle(context.Background(), r) // slog.Logger drops this error too
}

func (l logger) Log(level hclog.Level, msg string, args ...any) { l.log(level, msg, args) }

func (l logger) Trace(msg string, args ...any) { l.log(hclog.Trace, msg, args) }
func (l logger) Debug(msg string, args ...any) { l.log(hclog.Debug, msg, args) }
func (l logger) Info(msg string, args ...any)  { l.log(hclog.Info, msg, args) }
func (l logger) Warn(msg string, args ...any)  { l.log(hclog.Warn, msg, args) }
func (l logger) Error(msg string, args ...any) { l.log(hclog.Error, msg, args) }

func (l logger) IsTrace() bool { return l.enabled(hclog.Trace) }
func (l logger) IsDebug() bool { return l.enabled(hclog.Debug) }
func (l logger) IsInfo() bool  { return l.enabled(hclog.Info) }
func (l logger) IsWarn() bool  { return l.enabled(hclog.Warn) }
func (l logger) IsError() bool { return l.enabled(hclog.Error) }

func (l logger) GetLevel() hclog.Level {
	level := hclog.Trace
	for level < hclog.Off && !l.enabled(level) {
		level++
	}
	return level
}

// SetLevel does nothing, as hclog allows: the level belongs to the handler.
func (logger) SetLevel(hclog.Level) {}

func (l logger) ImpliedArgs() []any { return l.implied }

func (l logger) With(args ...any) hclog.Logger {
	l.implied = slices.Concat(l.implied, args)
	return l
}

func (l logger) Name() string { return l.name }

func (l logger) Named(name string) hclog.Logger {
	if l.name != "" {
		name = l.name + "." + name
	}
	return l.ResetNamed(name)
}

func (l logger) ResetNamed(name string) hclog.Logger {
	l.name = name
	return l
}

func (l logger) StandardLogger(opts *hclog.StandardLoggerOptions) *log.Logger {
	return log.New(l.StandardWriter(opts), "", 0)
}

func (l logger) StandardWriter(opts *hclog.StandardLoggerOptions) io.Writer {
	w := lineWriter{to: l}
	if opts != nil {
		w.level = opts.ForceLevel
	}
	return w
}

// lineWriter logs each write as one message.
type lineWriter struct {
	to    logger
	level hclog.Level
}

func (w lineWriter) Write(line []byte) (int, error) {
	w.to.Log(w.level, strings.TrimSpace(string(line)))
	return len(line), nil
}
