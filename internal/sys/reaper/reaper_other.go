//go:build !linux

package reaper

import (
	"os"
	"syscall"
)

// Reaper does nothing on this system.
type Reaper struct {
	Exits chan os.Signal
}

// Start always succeeds.
func Start() (*Reaper, error) { return new(Reaper), nil }

// Stop does nothing.
func (*Reaper) Stop() {}

// Reap does nothing.
func (*Reaper) Reap(command int) {}

// Signal sends a signal only to the command.
func (*Reaper) Signal(command *os.Process, s syscall.Signal) {
	_ = command.Signal(s) // fails if the command has ended, and on Windows for any signal but SIGKILL
}

// OnlyDaemons is always true.
func (*Reaper) OnlyDaemons() bool { return true }

// HasOrphans is always false.
func (*Reaper) HasOrphans() bool { return false }
