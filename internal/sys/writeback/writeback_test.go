package writeback

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Each part waits for the previous one. Write must report a failure of that wait, because a later sync would not.
func TestPartsWaitForTheDisk(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	f, errDisk := New(file), errors.New("the disk failed")
	var awaited []int64
	f.await = func(file *os.File) error {
		if awaited = append(awaited, f.given/partBytes); len(awaited) == 3 {
			return errDisk
		}
		return await(file)
	}
	data := make([]byte, 2*partBytes+1)
	if _, err := f.Write(data); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(data); !errors.Is(err, errDisk) || !slices.Equal(awaited, []int64{0, 1, 2}) {
		t.Errorf("waited before parts %v and returned %v, want [0 1 2] and %v", awaited, err, errDisk)
	}
}
