//go:build !windows

package env

import (
	"os"
	"os/exec"
	"testing"
)

// A program that embeds a member may be starting a child process while the member stops. The child here keeps the open file for longer.
func TestCloseReleasesALockThatAChildProcessShares(t *testing.T) {
	for _, acquire := range []func(string) (*Lock, error){LockExclusive, LockShared} {
		dir := t.TempDir()
		first, err := acquire(dir)
		if err != nil {
			t.Fatal(err)
		}
		child := exec.Command("cat")
		child.ExtraFiles = []*os.File{first.file}
		input, err := child.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := child.Start(); err != nil {
			t.Fatal(err)
		}
		defer child.Wait()
		defer input.Close()
		if err := first.Close(); err != nil {
			t.Fatal(err)
		}
		second, err := LockExclusive(dir)
		if err != nil {
			t.Fatalf("after Close: %v", err)
		}
		second.Close()
	}
}
