package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// RunOn lets the current process of the node run on these processors only.
func (n *Node) RunOn(processors ...int) {
	n.t.Helper()
	if err := RunOn(n.proc.cmd.Process.Pid, processors...); err != nil {
		n.t.Fatalf("let %s run on processors %v: %v", n.Name, processors, err)
	}
}

// RunOn lets a process run on these processors only: its threads, and all that they start later.
func RunOn(pid int, processors ...int) error {
	var set unix.CPUSet
	for _, p := range processors {
		set.Set(p)
	}
	return eachThread(pid, func(thread int) error { return unix.SchedSetaffinity(thread, &set) })
}

// RunWhenIdle leaves the current process of the node only the processor time that no other process wants.
func (n *Node) RunWhenIdle() {
	n.t.Helper()
	if err := n.setPolicy(unix.SCHED_IDLE); err != nil {
		n.t.Fatalf("give %s the lowest priority: %v", n.Name, err)
	}
}

// RunNormally undoes RunWhenIdle. Linux rejects that without CAP_SYS_NICE or a raised RLIMIT_NICE.
func (n *Node) RunNormally() error { return n.setPolicy(unix.SCHED_NORMAL) }

func (n *Node) setPolicy(policy uint32) error {
	return eachThread(n.proc.cmd.Process.Pid, func(thread int) error {
		return unix.SchedSetAttr(thread, &unix.SchedAttr{Policy: policy}, 0)
	})
}

// eachThread changes how the threads of a process are scheduled. Those that start later inherit it.
func eachThread(pid int, change func(thread int) error) error {
	moved := map[string]bool{}
	for { // until no thread is left that started meanwhile
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
		if err != nil || len(threads) == 0 {
			return fmt.Errorf("list the threads of process %d: %w", pid, os.ErrNotExist)
		}
		again := false
		for _, path := range threads {
			if moved[path] {
				continue
			}
			moved[path], again = true, true
			thread, _ := strconv.Atoi(filepath.Base(path))
			if err := change(thread); err != nil && err != unix.ESRCH {
				return fmt.Errorf("thread %d: %w", thread, err)
			}
		}
		if !again {
			return nil
		}
	}
}

// PID returns the process ID of a running node.
func (n *Node) PID() int { return n.proc.cmd.Process.Pid }
