//go:build !linux

package writeback

import "os"

func begin(*os.File, int64, int64) {}

func await(*os.File) error { return nil }
