package etcdtests

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// isolatedEnv marks a process of this test binary that has a network of its own, and is to become the command in its arguments.
const isolatedEnv = "QUORUMKV_TEST_ISOLATED"

func TestMain(m *testing.M) {
	if os.Getenv(isolatedEnv) == "" {
		os.Exit(m.Run())
	}
	err := raiseLoopback()
	if err == nil {
		os.Unsetenv(isolatedEnv)
		err = unix.Exec(os.Args[1], os.Args[1:], os.Environ())
	}
	fmt.Fprintf(os.Stderr, "run %s: %v\n", os.Args[1], err)
	os.Exit(1)
}

// isolated is a command in a network where only it and its children are. Whatever it leaves behind ends with it.
func isolated(ctx context.Context, path string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", append([]string{path}, args...)...)
	cmd.Env = append(os.Environ(), isolatedEnv+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Pdeathsig:   unix.SIGKILL,
		Cloneflags:  unix.CLONE_NEWUSER | unix.CLONE_NEWNET | unix.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
	}
	return cmd
}

// raiseLoopback switches on the only interface of a new network.
func raiseLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return fmt.Errorf("switch on the loopback interface: %w", err)
	}
	defer unix.Close(socket)
	lo, err := unix.NewIfreq("lo")
	if err == nil {
		lo.SetUint16(unix.IFF_UP)
		err = unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, lo)
	}
	if err != nil {
		return fmt.Errorf("switch on the loopback interface: %w", err)
	}
	return nil
}
