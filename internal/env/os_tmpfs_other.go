//go:build !linux

package env

func (f *osFS) InMemory(string) bool { return false }
