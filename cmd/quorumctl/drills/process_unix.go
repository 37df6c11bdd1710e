//go:build unix

package drills

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

// checkProcessGroups returns an error if this system cannot end a command together with its children.
func checkProcessGroups() error { return nil }

// detach gives a command its own session and process group.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

func groupRuns(id int) bool { return syscall.Kill(-id, 0) == nil }

// endGroup ends a process group. SIGTERM comes first, because sudo can relay it to processes that this user cannot signal.
func endGroup(id int) {
	if id != 0 && syscall.Kill(-id, syscall.SIGTERM) == nil {
		time.Sleep(500 * time.Millisecond)
		_ = syscall.Kill(-id, syscall.SIGKILL) // fails if the group has ended
	}
}

// allowBackgroundInput keeps a read from the terminal from suspending a background job.
func allowBackgroundInput() { signal.Ignore(syscall.SIGTTIN) }

// preventSuspension discards Ctrl-Z, because a suspended drill would leave its fault in place. The commands keep the default action.
func preventSuspension() { signal.Notify(make(chan os.Signal, 1), syscall.SIGTSTP) }
