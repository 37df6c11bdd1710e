//go:build !unix

package takeover

import "os"

func checkAccess(string) error { return nil }
func ownerOf(string) int       { return os.Getuid() }
