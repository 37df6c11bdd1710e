package slowlog

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/server/internal/timing"
)

func newLog(asJSON bool) (*Log, *bytes.Buffer, *prometheus.Registry) {
	out, registry := new(bytes.Buffer), prometheus.NewRegistry()
	return New(Thresholds{}, hclog.New(&hclog.LoggerOptions{Output: out, JSONFormat: asJSON}), registry), out, registry
}

func TestThresholds(t *testing.T) {
	l, _, _ := newLog(false)
	for _, c := range []struct {
		phase timing.Phase
		took  time.Duration
		slow  bool
	}{
		{timing.WAL, 300 * time.Millisecond, false}, {timing.WAL, 301 * time.Millisecond, true},
		{timing.Apply, 100 * time.Millisecond, false}, {timing.Apply, 101 * time.Millisecond, true},
	} {
		timer := timing.Start(t.Context())
		if timer.Lap(c.phase, timer.Started().Add(c.took)); l.IsSlow(timer) != c.slow {
			t.Errorf("%v in %v: slow is %v, want %v", c.took, c.phase, !c.slow, c.slow)
		}
	}
}

func TestRateOfLinesIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, out, registry := newLog(false)
		for i := range 1000 {
			l.Add(timing.Request{ResponseBytes: i})
		}
		if lines := strings.Count(out.String(), "\n"); lines != burstLines {
			t.Errorf("%d lines for a burst, want %d", lines, burstLines)
		}
		if recent := l.Recent(); len(recent) != kept || recent[0].ResponseBytes != 999 || recent[kept-1].ResponseBytes != 1000-kept {
			t.Errorf("recent requests are %v, want the last %d, newest first", recent, kept)
		}

		out.Reset()
		l.Add(timing.Request{Phases: timing.Phases{timing.Apply: time.Second}})
		if !strings.Contains(out.String(), "apply request took too long") {
			t.Errorf("the burst has suppressed a slow apply: %q", out)
		}

		out.Reset()
		time.Sleep(lineInterval)
		l.Add(timing.Request{})
		l.Add(timing.Request{})
		if strings.Count(out.String(), "\n") != 1 || !strings.Contains(out.String(), "suppressed=990") {
			t.Errorf("a second later: %q, want one line that counts 990 suppressed lines", out)
		}
		if families, err := registry.Gather(); err != nil || families[0].GetMetric()[0].GetCounter().GetValue() != 1003 {
			t.Errorf("metrics are %v (%v), want a count of 1003", families, err)
		}
	})
}

func TestClientTextStaysText(t *testing.T) {
	const text = "<b>ü</b>\x1b]0;title\a\x1b[2J\r\n[ERROR] forged\" user=root \\ \u009b\u202e\xff\x00"
	for _, asJSON := range []bool{false, true} {
		l, out, _ := newLog(asJSON)
		l.Add(timing.Request{Key: []byte(text), RangeEnd: []byte(text), User: text, Client: text})
		line := strings.TrimSuffix(out.String(), "\n")
		if line == "" || !utf8.ValidString(line) || strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) }) {
			t.Errorf("not one printable line: %q", line)
		}
		if !asJSON {
			continue
		}
		var got map[string]any
		if err := json.Unmarshal(out.Bytes(), &got); err != nil {
			t.Fatal(err)
		}
		for _, field := range []string{"key", "range-end", "user", "client"} {
			if back, err := strconv.Unquote(`"` + got[field].(string) + `"`); back != text {
				t.Errorf("%s unescapes to %q (%v), want %q", field, back, err, text)
			}
		}
	}
}
