package port

import (
	"errors"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/port/porttest"
)

func TestPathsOfOthersAreLeftAlone(t *testing.T) {
	dir := porttest.SocketDir(t)
	live, file := filepath.Join(dir, "live"), filepath.Join(dir, "file")
	l, err := net.Listen("unix", live)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if err := os.WriteFile(file, []byte("dear"), 0o600); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(dir, "link")
	porttest.LeaveSocket(t, filepath.Join(dir, "left"))
	if err := os.Symlink("left", link); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{live: "in use", file: "not a socket", link: "not a socket"} {
		if _, err := Listen("listen-client-urls", []url.URL{{Scheme: "unix", Path: path}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
	if conn, err := net.Dial("unix", live); err != nil {
		t.Errorf("somebody else's socket: %v", err)
	} else {
		conn.Close()
	}
	if b, err := os.ReadFile(file); string(b) != "dear" {
		t.Errorf("somebody else's file: %q, %v", b, err)
	}
	if _, err := os.Lstat(link); err != nil {
		t.Error(err)
	}
}

// Another process may take the path after the old socket was found abandoned.
func TestSocketThatIsNewAgain(t *testing.T) {
	path := filepath.Join(porttest.SocketDir(t), "s")
	porttest.LeaveSocket(t, path)
	found, err := os.Lstat(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if err := removeSocket(path, found); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("removed: %v", err)
	}
	if s, err := os.Lstat(path); err != nil || s.Mode()&fs.ModeSocket == 0 {
		t.Errorf("%v, %v", s, err)
	}
}

func TestStaleSocketIsTheOnlyFileRemoved(t *testing.T) {
	t.Chdir(t.TempDir())
	stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: "socket"})
	testkit.Must(t, err)
	defer stale.Close()
	testkit.Must(t, os.WriteFile("socket.old", nil, 0o600))
	found, err := os.Lstat("socket")
	testkit.Must(t, err)
	testkit.Must(t, removeSocket("socket", found))
	if left, err := os.ReadDir("."); len(left) != 1 || left[0].Name() != "socket.old" {
		t.Errorf("the directory has %v (%v), want only socket.old", left, err)
	}
}
