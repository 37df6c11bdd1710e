package server

import (
	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/storage/backend"
)

const (
	// minMappedQuota keeps remaps rare under a small quota, which counts neither free pages nor compacted rows.
	minMappedQuota = 512 << 20
	// maxMappedQuota bounds the address space that a member reserves because of its quota alone. A larger file still gets a larger map.
	maxMappedQuota = 512 << 30
)

// backendOptions returns the options of the state file for a storage quota, which is negative if it is disabled.
func backendOptions(quota int64) backend.Options {
	if quota < 0 {
		quota = maxMappedQuota
	}
	return backend.Options{
		MapBytes: backend.LeastMapBytes, ExpectedBytes: min(max(quota, minMappedQuota), maxMappedQuota), Memory: resources.Memory(),
	}
}
