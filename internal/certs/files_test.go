package certs

import (
	"os"
	"strings"
	"testing"
	"time"
)

// TestRead changes files without changing their size and time. That is noticed, except in files that are too large to be read
// at each look.
func TestRead(t *testing.T) {
	f := newFolder(t)
	for _, c := range []struct {
		size    int
		noticed bool
	}{{100, true}, {alwaysRead + 1, false}} {
		file := &file{path: f.write("file", strings.Repeat("a", c.size))}
		saved := time.Now().Add(-time.Minute)
		change := func(letter string, at time.Time) {
			t.Helper()
			f.write("file", strings.Repeat(letter, c.size))
			if err := os.Chtimes(file.path, at, at); err != nil {
				t.Fatal(err)
			}
			if err := file.read(); err != nil {
				t.Fatal(err)
			}
		}
		change("b", saved)
		if file.data[0] != 'b' {
			t.Fatal("not read")
		}
		change("c", saved)
		if noticed := file.data[0] == 'c'; noticed != c.noticed {
			t.Errorf("%d bytes: noticed: %v", c.size, noticed)
		}
		change("d", saved.Add(time.Second))
		if file.data[0] != 'd' {
			t.Errorf("%d bytes: a new time is not noticed", c.size)
		}
	}
}

func TestKeyInPlaceOfAFileNameIsNotRepeated(t *testing.T) {
	for _, lines := range []int{1, 500} { // the second is too long for a file name
		f := &file{flag: "--key-file", path: "-----BEGIN PRIVATE KEY-----\n" + strings.Repeat("XYZZY\n", lines) + "-----END PRIVATE KEY-----"}
		if err := f.read(); err == nil || err.Error() != "--key-file must be the name of a file, not its content" {
			t.Errorf("got %v", err)
		}
	}
}
