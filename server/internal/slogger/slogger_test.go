package slogger

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestRecords(t *testing.T) {
	var out bytes.Buffer
	plain := func(_ []string, a slog.Attr) slog.Attr {
		if source, ok := a.Value.Any().(*slog.Source); ok {
			return slog.String("source", filepath.Base(source.File))
		}
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	l := New(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{AddSource: true, ReplaceAttr: plain})).With("app", "a"))
	l.Named("raftnode").With("side", "peers").Named("raft").Warn("slow", "ms", 7)
	l.Debug("below the level of the handler")
	l.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}).Print("below it too")
	l.Log(hclog.Error, "failed")
	want := "level=WARN source=slogger_test.go msg=slow app=a logger=raftnode.raft side=peers ms=7\n" +
		"level=ERROR source=slogger_test.go msg=failed app=a\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
	if got := l.GetLevel(); got != hclog.Info {
		t.Errorf("level %v, want info", got)
	}
}
