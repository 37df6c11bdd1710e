package report_test

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/drill/report/example"
)

func TestLabelOfASideIsEscaped(t *testing.T) {
	r := example.Passed()
	all := report.Span{End: r.Duration}
	side := report.PartitionSide{Members: []string{"a\x1b\u202eb"}, Outage: all}
	r.Partitions = []report.Partition{{Round: 1, Span: all, Context: all, Majority: side, Minority: side}}
	if page := html(t, r); strings.ContainsAny(page, "\x1b\u202e") || !strings.Contains(page, `minority (a\x1b\u202eb): no writes`) {
		t.Error("the report lacks the label, or has its control characters")
	}
}
