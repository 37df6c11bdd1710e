package resources

import (
	"math"
	"syscall"
)

// DataLimit is the limit of private writable mappings (ulimit -d), or math.MaxInt64. Unlike the limit of a cgroup it also counts
// memory that Go has returned to the system, because that stays mapped.
func DataLimit() int64 {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_DATA, &r); err != nil {
		return math.MaxInt64
	}
	return int64(min(uint64(r.Cur), math.MaxInt64))
}
