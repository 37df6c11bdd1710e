package cluster

import (
	"os"
	"path/filepath"
	"testing"
)

// TestMemoryIsGivenBack leaves a folder behind, as a killed test does: the next one removes it, and none that is in use.
func TestMemoryIsGivenBack(t *testing.T) {
	before := sharedMemory
	sharedMemory = t.TempDir()
	defer func() { sharedMemory = before }()
	left, used := filepath.Join(sharedMemory, memoryPrefix+"left"), filepath.Join(sharedMemory, memoryPrefix+"used")
	for _, dir := range []string{left, used} {
		if err := os.MkdirAll(filepath.Join(dir, "n1"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	user, err := own(used)
	if err != nil {
		t.Fatal(err)
	}
	defer user.Close()
	t.Run("next", func(t *testing.T) { memory(t) })
	all, err := filepath.Glob(filepath.Join(sharedMemory, memoryPrefix+"*"))
	if err != nil || len(all) != 1 || all[0] != used {
		t.Errorf("there are %q, %v", all, err)
	}
}
