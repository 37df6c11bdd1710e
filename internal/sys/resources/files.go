package resources

import (
	"math"
	"syscall"
)

// OpenFiles is the limit of open files. Go has raised the soft one to the hard one at the start of the process, so what an
// operator lowers with ulimit -n, which sets both, is what counts.
func OpenFiles() int {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return math.MaxInt32
	}
	return int(min(uint64(r.Cur), math.MaxInt32))
}
