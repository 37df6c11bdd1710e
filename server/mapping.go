package server

import "github.com/quorumkv/quorumkv/storage/backend"

const (
	// minMapBytes is the smallest memory map of the state file.
	minMapBytes = 16 << 30
	// maxMappedQuota bounds the address space that a member reserves because of its quota alone. A larger file still gets a larger map.
	maxMappedQuota = 512 << 30
)

// backendOptions returns the options of the state file for a storage quota, which is negative if it is disabled.
func backendOptions(quota int64) backend.Options {
	if quota < 0 {
		quota = maxMappedQuota
	}
	return backend.Options{MapBytes: minMapBytes, ExpectedBytes: min(quota, maxMappedQuota)}
}
