package volume

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	attribute  = "security.capability" // of a file: what its process may get
	capability = 1 << unix.CAP_CHOWN
)

// Ask has quorumctl claim a volume if this process cannot write to it, and returns whether that was done. It does nothing
// where quorumctl has no capability, which is everywhere outside the image.
func Ask(volume string) bool {
	self, err := os.Executable()
	if err != nil {
		return false
	}
	quorumctl := filepath.Join(filepath.Dir(self), "quorumctl")
	if _, err := unix.Getxattr(quorumctl, attribute, nil); err != nil {
		return false
	}
	defer renounce()
	if unix.Access(volume, unix.W_OK) == nil {
		return false
	}
	cmd := exec.Command(quorumctl, Command, volume)
	cmd.Env = []string{} // the settings of clients do not matter here
	return cmd.Run() == nil
}

// renounce makes sure that nothing this process starts gains capabilities. A program built with cgo cannot do that for all of
// its threads, and goes on without it: claiming an empty volume is all that could be gained.
func renounce() {
	_, _, _ = syscall.AllThreadsSyscall6(unix.SYS_PRCTL, unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0, 0)
}

// Permit gives the file of a program the capability that Volume needs: as permitted, not as effective, so that the program
// also starts where the container may not have it.
func Permit(program string) error {
	var data [20]byte // vfs_cap_data, revision 2: the revision, then permitted and inheritable capabilities, lower halves first
	binary.LittleEndian.PutUint32(data[0:], 0x02000000)
	binary.LittleEndian.PutUint32(data[4:], capability)
	if err := unix.Setxattr(program, attribute, data[:], 0); err != nil {
		return &fs.PathError{Op: "set capabilities of", Path: program, Err: err}
	}
	return nil
}

// Volume gives an empty volume to this user. It is the last thing that its process does: it has the capability until it ends.
func Volume(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	var stat unix.Statx_t
	if err := unix.Statx(int(dir.Fd()), "", unix.AT_EMPTY_PATH, 0, &stat); err != nil {
		return &fs.PathError{Op: "statx", Path: path, Err: err}
	}
	if stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0 {
		return fmt.Errorf("%s is not a volume", path)
	}
	if _, err := dir.Readdirnames(1); err == nil {
		return fmt.Errorf("%s is not empty", path)
	} else if !errors.Is(err, io.EOF) {
		return err
	}
	runtime.LockOSThread() // the capability is raised for this thread only
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	data := [2]unix.CapUserData{{Effective: capability, Permitted: capability}}
	if err := unix.Capset(&header, &data[0]); err != nil {
		return fmt.Errorf("this process is not permitted to change file ownership: %w", err)
	}
	return dir.Chown(os.Getuid(), os.Getgid())
}
