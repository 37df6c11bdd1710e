//go:build unix

package locks

import (
	"os"
	"os/signal"

	"golang.org/x/sys/unix"
)

// endingSignals returns the signals with which another process can end a job, and which can be caught. It leaves out those that are
// ignored, as SIGHUP is under nohup(1): the command would not inherit that setting for a signal that is caught.
func endingSignals() (signals []os.Signal) {
	for _, name := range []string{
		"HUP", "INT", "QUIT", "TERM", "ALRM", "USR1", "USR2", "ABRT", "BUS", "EMT", "FPE", "ILL", "SEGV", "STKFLT", "SYS", "TRAP",
	} {
		if s := unix.SignalNum("SIG" + name); s != 0 && !signal.Ignored(s) {
			signals = append(signals, s)
		}
	}
	return signals
}
