//go:build !unix

package env

import "os"

// checkWriteAccess only looks for the file, because the server does not run on these systems.
func checkWriteAccess(name string) error {
	_, err := os.Stat(name)
	return err
}
