package hosts

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// isolatedEnv holds the ID of the process that has entered its own namespaces.
const isolatedEnv = "QUORUMKV_TEST_NAMESPACES"

// errNotIsolated is nil once the process is in its own namespaces.
var errNotIsolated = errors.New("TestMain has not called hosts.Isolate")

// Isolate executes the test binary again in new network and mount namespaces. Call it at the start of TestMain. If that is not possible,
// it returns, and [Require] reports the reason.
func Isolate() { errNotIsolated = isolate() }

// isolate replaces the process instead of starting a child, because with cgroup v2 the test must be alone in its cgroup.
func isolate() error {
	pid := strconv.Itoa(os.Getpid())
	if os.Getenv(isolatedEnv) == pid {
		return raiseLoopback()
	}
	unshare := []string{"unshare", "--net", "--mount", "--propagation=private"}
	if err := run(append(unshare, "true")...); err != nil {
		return err
	}
	if err := unix.Access(tunDevice, unix.R_OK|unix.W_OK); err != nil {
		return fmt.Errorf("open %s: %w", tunDevice, err)
	}
	path, err := exec.LookPath(unshare[0])
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := os.Setenv(isolatedEnv, pid); err != nil {
		return err
	}
	return unix.Exec(path, slices.Concat(unshare, []string{self}, os.Args[1:]), os.Environ())
}

// Require fails the test if this machine or user cannot have hosts.
func Require(t testing.TB) {
	t.Helper()
	if errNotIsolated != nil {
		t.Fatalf("cannot create network namespaces, which needs root: %v", errNotIsolated)
	}
}

func run(command ...string) error {
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", command, err, out)
	}
	return nil
}
