package diagnose

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

func TestReportWithoutFindings(t *testing.T) {
	for want, health := range map[string]uiapi.Health{
		"No problems found.":           {State: uiapi.Well, Headline: "The cluster is healthy"},
		"A link is not known to work.": {State: uiapi.Attention, Headline: "A link is not known to work"},
		"Out of space.":                {State: uiapi.Down, Headline: "Out of space"},
	} {
		r := &diagrpc.Report{Status: uiapi.ClusterStatus{Health: health}}
		var text strings.Builder
		writeReport(&text, r)
		if !strings.HasPrefix(text.String(), want) || hasProblems(r) != (health.State == uiapi.Down) {
			t.Errorf("%s: problems: %t, output %q", health.State, hasProblems(r), &text)
		}
	}
}
