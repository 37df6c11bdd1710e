package hosts

import (
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// interceptArg turns the test binary into a wrapper that intercepts a command's syncs with seccomp_unotify(2). It is followed by the
// socket that receives the seccomp listener, and by the command.
const interceptArg = "-hosts.intercept-syncs"

// The wrapper runs in init, which is locked to the main thread: the filter and the parent-death signal both belong to a thread.
func init() {
	if len(os.Args) > 3 && os.Args[1] == interceptArg {
		log.Fatalf("intercept syncs: %v", execIntercepted(os.Args[2], os.Args[3:]))
	}
}

// execIntercepted returns only if it fails.
func execIntercepted(address string, command []string) error {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return fmt.Errorf("install a seccomp filter: %w", errno)
	}
	socket, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	if err := unix.Sendmsg(socket, []byte{0}, unix.UnixRights(int(listener)), &unix.SockaddrUnix{Name: address}, 0); err != nil {
		return err
	}
	path, err := exec.LookPath(command[0])
	if err != nil {
		return err
	}
	return unix.Exec(path, command, os.Environ())
}

// receiveListener returns the next listener that a wrapper sends. It is non-blocking, so that waiting for it occupies no thread.
func receiveListener(socket *net.UnixConn) (*os.File, error) {
	control := make([]byte, unix.CmsgSpace(4))
	if _, _, _, _, err := socket.ReadMsgUnix(make([]byte, 1), control); err != nil {
		return nil, err
	}
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return nil, err
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return nil, err
	}
	err = unix.SetNonblock(fds[0], true)
	return os.NewFile(uintptr(fds[0]), "seccomp"), err
}

// notification is struct seccomp_notif.
type notification struct {
	id uint64
	_  [72]byte
}

// notificationResponse is struct seccomp_notif_resp.
type notificationResponse struct {
	id    uint64
	_     [12]byte
	flags uint32
}

// serveSyncs lets each intercepted call continue after wait, until the process has exited.
func serveSyncs(listener *os.File, wait func()) {
	defer listener.Close()
	raw, _ := listener.SyscallConn() // fails only for a nil file
	resume := func(id uint64) {
		wait()
		response := notificationResponse{id: id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		raw.Control(func(fd uintptr) { seccompIoctl(fd, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response)) })
	}
	drain := func(fd uintptr) (exited bool) {
		for {
			poll := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}} // the ioctl ignores O_NONBLOCK
			if _, err := unix.Poll(poll, 0); errors.Is(err, unix.EINTR) || poll[0].Revents&unix.POLLERR != 0 {
				continue
			}
			if poll[0].Revents&unix.POLLIN == 0 {
				return poll[0].Revents&unix.POLLHUP != 0
			}
			var call notification
			if seccompIoctl(fd, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call)) {
				go resume(call.id)
			}
		}
	}
	// A listener reports POLLERR when a signal interrupts the poll, and Read then fails until the next event.
	for raw.Read(drain) != nil && !drain(listener.Fd()) {
		time.Sleep(time.Millisecond)
	}
}

// seccompIoctl returns false if the intercepted call no longer exists, because it was interrupted or its process was killed.
func seccompIoctl(fd, request uintptr, argument unsafe.Pointer) bool {
	for {
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(argument)); errno != unix.EINTR {
			return errno == 0
		}
	}
}
