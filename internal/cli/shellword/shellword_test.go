package shellword

import "testing"

func TestQuote(t *testing.T) {
	for word, want := range map[string]string{"/a/b-1.yaml": "/a/b-1.yaml", "/a b": "'/a b'", "a b": "'a b'", "it's": `'it'\''s'`,
		"$x": "'$x'", "": "''"} {
		if got := Quote(word); got != want {
			t.Errorf("%s: %s, want %s", word, got, want)
		}
	}
}
