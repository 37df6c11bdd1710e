//go:build !linux

package backend

import (
	"os" //determinism:ok what it reads is dropped

	"go.etcd.io/bbolt"
)

// bringIn reads a part of a file, so that the system has it in memory. What cannot be read is found by those who need it.
func bringIn(file *os.File, at, size int64) { _, _ = file.ReadAt(make([]byte, size), at) }

func unmapPages(*bbolt.Tx) {}
