package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// FileCall is a system call that a process is about to make: a sync or a rename.
type FileCall struct {
	RenameTo string // empty for a sync
}

// ErrNoSeccomp means that this kernel or container does not let a test intercept system calls.
var ErrNoSeccomp = errors.New("cannot intercept system calls with seccomp")

// RunUntilCrash runs a stopped node and holds each of its syncs and renames until crash has seen it. When crash returns true, the process
// is killed before the call takes effect. This reaches an exact point in an unmodified program, such as an earlier release.
func (n *Node) RunUntilCrash(crash func(FileCall) bool) error {
	var output bytes.Buffer
	cmd := exec.Command(n.program.Path, n.args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = n.work, environment(), &output, &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}

	// The child inherits the filter of the thread that starts it. That thread stays locked, so it ends with this goroutine.
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		done <- func() error {
			listener, err := interceptFileCalls()
			if err != nil {
				return err
			}
			defer unix.Close(listener)
			if err := cmd.Start(); err != nil {
				return err
			}
			defer cmd.Wait()
			defer cmd.Process.Kill()
			return serveFileCalls(listener, cmd.Process.Pid, crash)
		}()
	}()
	if err := <-done; err != nil {
		return fmt.Errorf("run %s until its crash: %w\n%s", n.Name, err, &output)
	}
	return nil
}

// interceptFileCalls installs a seccomp filter on the calling thread, and returns the descriptor that receives its notifications.
func interceptFileCalls() (listener int, err error) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 3},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_RENAMEAT, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrNoSeccomp, err)
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, fmt.Errorf("%w: %w", ErrNoSeccomp, errno)
	}
	return int(fd), nil
}

// notification and response are the kernel's struct seccomp_notif and struct seccomp_notif_resp.
type notification struct {
	id     uint64
	_      [2]uint32
	number int32
	_      [3]uint32
	args   [6]uint64
}

type response struct {
	id    uint64
	_     [3]uint32
	flags uint32
}

// serveFileCalls lets calls proceed until crash returns true.
func serveFileCalls(listener, pid int, crash func(FileCall) bool) error {
	for deadline := time.Now().Add(stateTimeout); time.Now().Before(deadline); {
		if ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}, 1000); ready < 1 {
			continue
		}
		// These ioctls fail if a signal has interrupted the call, which the process then repeats.
		var held notification
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&held))); errno != 0 {
			continue
		}
		var call FileCall
		if held.number == unix.SYS_RENAMEAT {
			var err error
			if call.RenameTo, err = readPath(pid, held.args[3]); err != nil {
				return err
			}
		}
		if crash(call) {
			return nil
		}
		proceed := response{id: held.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		for errno := unix.EINTR; errno == unix.EINTR; {
			_, _, errno = unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&proceed)))
		}
	}
	return fmt.Errorf("it has not reached that point after %v", stateTimeout)
}

// readPath reads the argument of a system call from the memory of a process.
func readPath(pid int, address uint64) (string, error) {
	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", pid))
	if err != nil {
		return "", err
	}
	defer memory.Close()
	buffer := make([]byte, unix.PathMax)
	if n, err := memory.ReadAt(buffer, int64(address)); n == 0 { // the read is short at the end of a mapping
		return "", fmt.Errorf("read the memory of process %d: %w", pid, err)
	}
	return unix.ByteSliceToString(buffer), nil
}
