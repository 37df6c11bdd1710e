package spelling

import (
	"fmt"
	"testing"
)

func TestSuggest(t *testing.T) {
	candidates := []string{"name", "data-dir", "listen-peer-urls", "log-level"}
	for word, want := range map[string]string{
		"nam": "name", "nmae": "name", "data_dir": "data-dir", "datadir": "data-dir", "listen-peers-url": "listen-peer-urls",
		"loglevel": "log-level", "x": "", "something-else": "", "": "",
	} {
		if want != "" {
			want = fmt.Sprintf("; did you mean %q?", want)
		}
		if got := Suggest(word, candidates, "%q"); got != want {
			t.Errorf("%q: got %q, want %q", word, got, want)
		}
	}
}
