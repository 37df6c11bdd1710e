//go:build unix

package program

import (
	"os"

	"golang.org/x/sys/unix"
)

// abortSignals returns the signals after which Go prints its stacks and exits. A fault of the program itself still ends it.
func abortSignals() (signals []os.Signal) {
	for _, name := range []string{"SIGQUIT", "SIGABRT", "SIGILL", "SIGTRAP", "SIGBUS", "SIGFPE", "SIGSEGV", "SIGSYS", "SIGSTKFLT", "SIGEMT"} {
		if s := unix.SignalNum(name); s != 0 { // not every system has all of them
			signals = append(signals, s)
		}
	}
	return signals
}
