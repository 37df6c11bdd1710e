//go:build darwin || freebsd

package resources

import (
	"math"
	"runtime"

	"golang.org/x/sys/unix"
)

// physicalMemory is the machine's memory, or math.MaxInt64 if the system does not tell.
func physicalMemory() int64 {
	name := "hw.physmem"
	if runtime.GOOS == "darwin" {
		name = "hw.memsize"
	}
	n, err := unix.SysctlUint64(name)
	if err != nil {
		return math.MaxInt64
	}
	return int64(n)
}
