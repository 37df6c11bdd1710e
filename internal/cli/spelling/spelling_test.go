package spelling

import "testing"

func TestNearest(t *testing.T) {
	candidates := []string{"name", "data-dir", "listen-peer-urls", "log-level", "rev"}
	for name, want := range map[string]string{
		"nam": "name", "nmae": "name", "data_dir": "data-dir", "datadir": "data-dir", "listen-peers-url": "listen-peer-urls",
		"LogLevel": "log-level", "re": "rev", "r": "", "x": "", "something-else": "", "": "",
	} {
		if got := Nearest(name, candidates); got != want {
			t.Errorf("Nearest(%q) = %q, want %q", name, got, want)
		}
	}
}

func TestDistance(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want int
	}{{"", "", 0}, {"", "ab", 2}, {"ab", "ba", 1}, {"abc", "ac", 1}, {"abc", "axc", 1}, {"kitten", "sitting", 3}} {
		if there, back := Distance(c.a, c.b), Distance(c.b, c.a); there != c.want || back != c.want {
			t.Errorf("Distance(%q, %q) = %d, and back %d, want %d", c.a, c.b, there, back, c.want)
		}
	}
}
