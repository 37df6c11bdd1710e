//go:build !linux

package env

// yieldThread does nothing: its use is only known for Linux's scheduler.
func yieldThread() {}
