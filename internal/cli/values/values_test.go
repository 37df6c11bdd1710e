package values

import "testing"

func TestBare(t *testing.T) {
	for text, want := range map[string]string{
		"a": "a", " a\r\n": "a", `"a b"`: "a b", "'a'": "a", "\u201ca\u201d": "a", "\ufeffa\u00a0": "a",
		`"a","b"`: `"a","b"`, `"`: `"`, `"a`: `"a`, "": "", `""`: "",
	} {
		if got := Bare(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

func TestSwitch(t *testing.T) {
	for text, want := range map[string]bool{
		"true": true, "True": true, "1": true, "yes": true, "ON": true, "y": true,
		"false": false, "0": false, "No": false, "off": false, "n": false,
	} {
		if got, err := Switch(text); got != want || err != nil {
			t.Errorf("%q is %t, %v, want %t", text, got, err, want)
		}
	}
	if _, err := Switch("perhaps"); err == nil {
		t.Error("perhaps is a switch")
	}
}
