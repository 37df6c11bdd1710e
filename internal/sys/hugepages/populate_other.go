//go:build !linux

package hugepages

func populate([]byte) {}
