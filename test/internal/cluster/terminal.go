package cluster

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// OnTerminal is like Background, for a command whose output is a terminal of the given size. Its lines end in a carriage return.
func OnTerminal(t T, columns, rows uint16, path string, args []string) *Command {
	t.Helper()
	ours, theirs, err := openTerminal(columns, rows)
	if err != nil {
		t.Fatalf("open a terminal: %v", err)
	}
	p, err := spawnWithOutput(path, args, "", ours, theirs)
	if err != nil {
		t.Fatalf("%v", err)
	}
	return newCommand(t, p)
}

func openTerminal(columns, rows uint16) (ours, theirs *os.File, err error) {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	ours = os.NewFile(uintptr(fd), "terminal")
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	err = errors.Join(err, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0), unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Col: columns, Row: rows}))
	if err == nil {
		theirs, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		return nil, nil, errors.Join(err, ours.Close())
	}
	return ours, theirs, nil
}
