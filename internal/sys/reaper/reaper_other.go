//go:build !linux

package reaper

import "os"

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

// HasOrphans is always false.
func (*Reaper) HasOrphans() bool { return false }
