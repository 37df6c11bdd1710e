//go:build !linux

package backend

import (
	"os" //determinism:ok what it reads is dropped

	"go.etcd.io/bbolt"
)

// bringIn reads a block of a file, so that the system has it in memory. What cannot be read is found by those who need it.
func bringIn(file *os.File, at int64) { _, _ = file.ReadAt(make([]byte, blockBytes), at) }

func unmapPages(*bbolt.Tx) {}
