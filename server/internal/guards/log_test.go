package guards

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestLinesAreRateLimitedForEachGuardAndPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l := NewLog(hclog.New(&hclog.LoggerOptions{Output: &out}), prometheus.NewRegistry())
		for range 100 {
			l.Report(Event{Guard: Host, Reason: "a\n" + strings.Repeat("b", 1<<20)})
		}
		if lines := strings.Count(out.String(), "\n"); lines != burstLines || out.Len() > 2*burstLines*maxFieldBytes {
			t.Errorf("%d lines with %d bytes, want %d short lines", lines, out.Len(), burstLines)
		}
		expect := func(l *Log, g Guard, end string) {
			t.Helper()
			out.Reset()
			if l.Report(Event{Guard: g, Client: "c", User: "u"}); !strings.HasSuffix(out.String(), end+"\n") {
				t.Errorf("logged %q, want the end %q", &out, end)
			}
		}
		expect(l, Origin, "guard=origin client=c user=u")
		expect(l.ForPeers(), Host, "port=peer guard=host client=c user=u")
		<-time.After(2 * lineInterval)
		expect(l, Host, "user=u suppressed=95")
		expect(l, Host, "user=u")

		var m dto.Metric
		testkit.Must(t, l.guards[Host].count.Write(&m))
		if got := m.GetCounter().GetValue(); got != 103 {
			t.Errorf("counted %v events, want 103", got)
		}
	})
}

func TestOneClientDoesNotHideOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l := NewLog(hclog.New(&hclog.LoggerOptions{Output: &out}), prometheus.NewRegistry())
		for range 100 {
			l.Report(Event{Guard: TLSHandshake, Client: "10.0.0.1:1", Reason: "expired"})
		}
		for _, e := range []Event{{Client: "10.0.0.1:2", Reason: "revoked"}, {Client: "10.0.0.2:1", Reason: "expired"}} {
			out.Reset()
			e.Guard = TLSHandshake
			l.Report(e)
			l.Report(Event{Guard: TLSHandshake, Client: "10.0.0.3:1", Reason: "too soon"})
			if text := out.String(); !strings.Contains(text, e.Client) || strings.Count(text, "\n") != 1 {
				t.Errorf("%+v: logged %q", e, text)
			}
			<-time.After(newCauseInterval)
		}
	})
}
