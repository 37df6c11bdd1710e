//go:build unix

package top

import (
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
)

// inForeground is false in the background and below timeout(1), where a process that takes the keyboard is stopped.
func inForeground(terminal *os.File) bool {
	owner, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	own, _ := unix.Getpgid(0) // a process always finds itself
	return err != nil || owner == own
}

// suspend does what Ctrl-Z does, and returns when the shell lets the process go on.
func suspend() {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, unix.SIGCONT)
	defer signal.Stop(continued)
	_ = unix.Kill(0, unix.SIGTSTP) // then it goes on at once
	select {
	case <-continued:
	case <-time.After(time.Second): // without a shell, nothing is stopped
	}
}
