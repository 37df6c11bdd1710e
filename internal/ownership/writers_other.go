//go:build !linux

package ownership

import "io/fs"

// Only Linux has file leases, which reveal that another process has a file open for writing.

func hasWriter(string) bool         { return false }
func hasHardLinks(fs.FileInfo) bool { return false }
