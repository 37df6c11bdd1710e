package env

import "golang.org/x/sys/unix"

// yieldThread lets threads run that wait for this processor. Go's scheduler is not told: it would wake one more thread.
func yieldThread() { unix.RawSyscallNoError(unix.SYS_SCHED_YIELD, 0, 0, 0) }
