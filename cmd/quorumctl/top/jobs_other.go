//go:build !unix

package top

import "os"

// These systems have no job control.

func inForeground(*os.File) bool { return true }

func suspend() {}
