package reaper

import (
	"bytes"
	"os"
	"os/signal"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// Reaper adopts the orphaned descendants of one command. The process must start no other command meanwhile.
type Reaper struct {
	// Exits receives a value after a child has ended.
	Exits chan os.Signal

	// inherited are the children that the process had before the command, such as the tee in `program > >(tee log)`, which ends only
	// after this process.
	inherited map[int]bool
}

// Start must be called before the command starts. After an error, the Reaper is usable, but adopts nothing.
func Start() (*Reaper, error) {
	r := &Reaper{Exits: make(chan os.Signal, 1), inherited: map[int]bool{}}
	signal.Notify(r.Exits, unix.SIGCHLD)
	if r.reapAll() {
		for _, pid := range children() {
			r.inherited[pid] = true
		}
	}
	return r, os.NewSyscallError("prctl", unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0))
}

// Stop ends the adoption. Orphans keep running.
func (r *Reaper) Stop() {
	signal.Stop(r.Exits)
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0) // fails only if it has failed in Start
}

// Reap removes the zombies among the children. It skips the command, whose exit status belongs to the caller.
func (r *Reaper) Reap(command int) {
	for _, pid := range children() {
		if pid != command {
			r.reap(pid)
		}
	}
}

// HasOrphans reports whether descendants of the command are left. The caller must have waited for the command.
func (r *Reaper) HasOrphans() bool {
	hasChildren := r.reapAll()
	if !hasChildren || len(r.inherited) == 0 { // this needs no /proc, which may hide the processes of other users
		return hasChildren
	}
	return slices.ContainsFunc(children(), func(pid int) bool { return !r.inherited[pid] })
}

// reapAll removes all zombies, and reports whether children are left.
func (r *Reaper) reapAll() bool {
	for {
		if reaped, exists := r.reap(-1); !reaped {
			return exists
		}
	}
}

// reap removes a child if it is a zombie. -1 stands for any child.
func (r *Reaper) reap(pid int) (reaped, exists bool) {
	pid, err := unix.Wait4(pid, nil, unix.WNOHANG, nil)
	delete(r.inherited, pid)
	return pid > 0, err == nil
}

// children returns the children of this process, including zombies. Not every kernel has /proc/self/task/*/children.
func children() (pids []int) {
	self := strconv.Itoa(os.Getpid())
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		stat, _ := os.ReadFile("/proc/" + e.Name() + "/stat") // "pid (name) state parent ...", or empty if the process is gone
		if fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:]); len(fields) > 1 && string(fields[1]) == self {
			pids = append(pids, pid)
		}
	}
	return pids
}
