package resources

import (
	"math"

	"golang.org/x/sys/unix"
)

// physicalMemory is the machine's memory, or math.MaxInt64 if the system does not tell.
func physicalMemory() int64 {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return math.MaxInt64
	}
	return int64(uint64(info.Totalram) * uint64(info.Unit))
}
