package report_test

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/drill/report/example"
)

// Who reads the first lines only learns what happened, in plain words, and the numbers that matter; the trace comes below.
func TestFailureInPlainWords(t *testing.T) {
	r := example.Violated()
	var text bytes.Buffer
	if err := r.Text(&text, false); err != nil {
		t.Fatal(err)
	}
	tags := regexp.MustCompile(`(?s)<style>.*?</style>|<[^>]*>|\s+`)
	page := tags.ReplaceAllString(html(t, r), " ")
	page = regexp.MustCompile(` +`).ReplaceAllString(page, " ")
	const plain = "While cut off from the majority, n1 answered a read with an old value of k017."
	for _, tc := range []struct {
		where, text string
		inOrder     []string
	}{
		{"text", text.String(), []string{"VIOLATED: 2 guarantees were violated", plain,
			"faults: 2  writes lost: 1  longest pause: 1.80 s  time to recover: 2.30 s", plain, "Client 4 read v-7-210"}},
		{"page", page, []string{"VIOLATED: 2 guarantees were violated", plain,
			"faults 2 writes lost 1 longest pause 1.80 s time to recover 2.30 s", "What was done " + r.Does,
			"What passing proves " + r.Proves, "What it does not prove " + r.NotProved, plain, "Client 4 read v-7-210"}},
	} {
		rest := tc.text
		for _, part := range tc.inOrder {
			_, after, found := strings.Cut(rest, part)
			if !found {
				t.Errorf("%s: %q is missing, or not in its place", tc.where, part)
				break
			}
			rest = after
		}
	}
	r.Figures.Recovery = -1
	if list := r.Figures.List(); list[3].Value != "not observed" {
		t.Errorf("recovery that never came: %+v", list)
	}
}

// Status reports the same version for every build, so the report must not present it as the member's own.
func TestMemberVersionIsLabelled(t *testing.T) {
	if page := html(t, example.Violated()); !strings.Contains(page, "etcd API 3.7.4") {
		t.Error("the members' version is not labelled as the etcd API version")
	}
}
