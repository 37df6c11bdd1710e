package reaper

import (
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Reaper adopts the orphaned descendants of one command. The process must start no other command meanwhile.
type Reaper struct {
	// Exits receives a value after a child has ended.
	Exits chan os.Signal

	mu sync.Mutex // guards inherited, because Signal may run beside the other methods
	// inherited are the children that the process had before the command, such as the tee in `program > >(tee log)`, which ends only
	// after this process.
	inherited map[int]bool
}

// Start must be called before the command starts. After an error, the Reaper is usable, but adopts nothing.
func Start() (*Reaper, error) {
	r := &Reaper{Exits: make(chan os.Signal, 1), inherited: map[int]bool{}}
	signal.Notify(r.Exits, unix.SIGCHLD)
	if r.reapAll() {
		for _, child := range children() {
			r.inherited[child.pid] = true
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
	for _, child := range children() {
		if child.pid != command {
			r.reap(child.pid)
		}
	}
}

// HasOrphans reports whether descendants of the command are left. The caller must have waited for the command.
func (r *Reaper) HasOrphans() bool {
	hasChildren := r.reapAll()
	if !hasChildren || len(r.inherited) == 0 { // this needs no /proc, which may hide the processes of other users
		return hasChildren
	}
	return slices.ContainsFunc(children(), func(child process) bool { return !r.inherited[child.pid] })
}

// OnlyDaemons reports whether all descendants have left the session of this process.
func (r *Reaper) OnlyDaemons() bool {
	own, _ := unix.Getsid(0) // cannot fail for the caller
	return !slices.ContainsFunc(r.descendants(), func(p process) bool { return p.session == own })
}

// Signal sends a signal to the command and its descendants. It misses a process that starts meanwhile, or belongs to another user.
func (r *Reaper) Signal(command *os.Process, s syscall.Signal) {
	descendants := r.descendants()
	_ = command.Signal(s) // needs no /proc; fails if the command has ended
	for _, p := range descendants {
		if p.pid != command.Pid {
			_ = unix.Kill(p.pid, s)
		}
	}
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
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.inherited, pid)
	return pid > 0, err == nil
}

// descendants returns the command and its descendants, parents first.
func (r *Reaper) descendants() []process {
	r.mu.Lock()
	defer r.mu.Unlock()
	byParent := processesByParent()
	found := slices.DeleteFunc(byParent[os.Getpid()], func(p process) bool { return r.inherited[p.pid] })
	delete(byParent, os.Getpid())
	for i := 0; i < len(found); i++ {
		found = append(found, byParent[found[i].pid]...)
		delete(byParent, found[i].pid) // /proc is not read atomically, so a reused ID could form a cycle
	}
	return found
}
