package display

import (
	"math"
	"testing"
)

func TestFormats(t *testing.T) {
	for _, c := range [][2]string{
		{Key("/a/<b>/größe"), "/a/<b>/größe"},
		{Key(""), `""`},
		{Key("a b"), `"a b"`},
		{Key(`\x1b`), `"\\x1b"`},
		{Key("\x1b[2J\n\xff\u202e\u009b"), `"\x1b[2J\n\xff\u202e\u009b"`},
		{Text("a \"b\" \x1b[2J\n\xff\u202e"), `a "b" \x1b[2J\n\xff\u202e`},
		{Bytes(0), "0 B"},
		{Bytes(999), "999 B"},
		{Bytes(999_600), "1 MB"},
		{Bytes(2 << 30), "2.15 GB"},
		{Bytes(math.MaxInt64), "9.22 EB"},
		{Percent(999, 1000), "99%"},
		{Percent(0, 0), "0%"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}
