package report_test

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/drill/report/example"
)

func TestNeighborsAreShown(t *testing.T) {
	r := example.Neighbors()
	var terminal strings.Builder
	if err := r.Text(&terminal, false); err != nil {
		t.Fatal(err)
	}
	for output, wants := range map[string][]string{
		strings.Join(strings.Fields(terminal.String()), " "): {
			"1. 20 clients list 10,000 values of 6 kB, repeatedly: 41 ok, 7 refused, 0 failed in 5.20 s",
			"2. large delete 11.0 ms -> 2.90 s 12.0 ms -> 2.95 s 3.00 s 38 1 2",
		},
		html(t, r): {"On n1, a client deletes 200,000 keys", "11.0 ms → 2.90 s", "12.0 ms → 2.95 s", "First error: etcdserver: too many requests"},
	} {
		for _, want := range wants {
			if !strings.Contains(output, want) {
				t.Errorf("%q is missing from:\n%s", want, output)
			}
		}
	}
}
