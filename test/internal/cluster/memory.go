package cluster

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const (
	// memoryNeeded is far more than the clusters that run at the same time take. Containers often have less.
	memoryNeeded = 4 << 30
	memoryPrefix = "quorumkv-cluster-"
)

// sharedMemory is a folder in memory, on Linux.
var sharedMemory = "/dev/shm"

// memory returns an empty folder that ends with the test: in memory, or on the disk where there is too little room.
func memory(t T) string {
	t.Helper()
	turn, err := lockFile(filepath.Join(sharedMemory, "quorumkv-clusters.lock"), unix.LOCK_EX) // until the folder has its own lock
	if err != nil {
		return t.TempDir()
	}
	defer turn.Close()
	removeLeft()
	var s unix.Statfs_t
	if err := unix.Statfs(sharedMemory, &s); err != nil || s.Bavail*uint64(s.Bsize) < memoryNeeded {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(sharedMemory, memoryPrefix)
	if err != nil {
		return t.TempDir()
	}
	owned, err := own(dir)
	if err != nil {
		t.Fatalf("lock %s: %v", dir, err)
	}
	t.Cleanup(func() {
		os.RemoveAll(dir)
		owned.Close()
	})
	return dir
}

// removeLeft removes what tests have left that were killed: it would take memory until the machine starts again.
func removeLeft() {
	all, _ := filepath.Glob(filepath.Join(sharedMemory, memoryPrefix+"*")) // the pattern is a good one
	for _, dir := range all {
		if left, err := own(dir); err == nil {
			os.RemoveAll(dir)
			left.Close()
		}
	}
}

// own locks a folder for as long as this process lives, unless another one has it.
func own(dir string) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}
