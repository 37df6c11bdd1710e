package testbed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

// blockedFor is how long a test waits for something that must not happen.
const blockedFor = 300 * time.Millisecond

func TestMain(m *testing.M) {
	hosts.Isolate()
	os.Exit(m.Run())
}

// startSleepers returns a testbed of two members that only sleep. The tests observe the faults themselves, and not a server's reaction.
func startSleepers(t *testing.T, text string) (*Testbed, []Step) {
	plan := Plan{Members: 2, Steps: MustParse(text)}
	return startScripts(t, plan, "echo started; exec sleep 600"), plan.Steps
}

// startScripts returns a testbed whose members run a shell script, which must print "started".
func startScripts(t *testing.T, plan Plan, script string) *Testbed {
	hosts.Require(t)
	program := filepath.Join(t.TempDir(), "script")
	testkit.Must(t, os.WriteFile(program, []byte("#!/bin/sh\n"+script), 0o700))
	testkit.Must(t, plan.Validate())
	b := New(t, Config{Plan: plan, Cluster: cluster.Config{Program: cluster.Program{Name: "script", Path: program}}})
	for _, m := range b.Members {
		m.Start()
		m.AwaitLog("started", testkit.Timeout)
	}
	return b
}

// serveEcho echoes on a member's peer port.
func serveEcho(t *testing.T, m *Member) {
	var listener net.Listener
	testkit.Must(t, m.Host.Do(func() (err error) {
		listener, err = net.Listen("tcp", fmt.Sprint(m.Host.IP, ":", peerPort))
		return err
	}))
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			context.AfterFunc(t.Context(), func() { conn.Close() })
			go io.Copy(conn, conn)
		}
	}()
}

func dial(t *testing.T, from, to *Member, timeout time.Duration) (conn net.Conn, err error) {
	err = from.Host.Do(func() (err error) {
		conn, err = net.DialTimeout("tcp", fmt.Sprint(to.Host.IP, ":", peerPort), timeout)
		return err
	})
	if err == nil {
		t.Cleanup(func() { conn.Close() })
	}
	return conn, err
}

func mustDial(t *testing.T, from, to *Member) net.Conn {
	t.Helper()
	conn, err := dial(t, from, to, testkit.Timeout)
	testkit.Must(t, err)
	return conn
}

func mustNotDial(t *testing.T, from, to *Member) {
	t.Helper()
	if _, err := dial(t, from, to, blockedFor); err == nil {
		t.Fatalf("%s can dial %s", from.Name, to.Name)
	}
}

func TestStatefulFirewall(t *testing.T) {
	b, steps := startSleepers(t, "stateful-firewall on 0")
	inside, outside := b.Members[0], b.Members[1]
	serveEcho(t, inside)
	serveEcho(t, outside)
	open := mustDial(t, outside, inside)

	b.Play(steps)
	mustNotDial(t, outside, inside)
	mustDial(t, inside, outside)
	testkit.Must(t, open.SetDeadline(time.Now().Add(testkit.Timeout)))
	_, writeErr := open.Write([]byte{1})
	_, readErr := open.Read(make([]byte, 1))
	testkit.Must(t, errors.Join(writeErr, readErr))

	b.Heal()
	mustDial(t, outside, inside)
}

func TestFaultsOfOneLinkEndIndependently(t *testing.T) {
	b, steps := startSleepers(t, "partition on 0; blocked-dial on 1 to 0")
	serveEcho(t, b.Members[0])
	serveEcho(t, b.Members[1])
	endPartition, endBlock := b.Begin(steps[0]), b.Begin(steps[1])
	mustNotDial(t, b.Members[0], b.Members[1])
	endPartition()
	mustDial(t, b.Members[0], b.Members[1])
	mustNotDial(t, b.Members[1], b.Members[0])
	endBlock()
	mustDial(t, b.Members[1], b.Members[0])
}

// writeInBackground creates a file in a member's data directory.
func writeInBackground(m *Member) <-chan error {
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(filepath.Join(m.dataDir, "file"), []byte("data"), 0o600) }()
	return written
}

func TestFrozenVolume(t *testing.T) {
	for name, thaw := range map[string]func(*Testbed){"heal": (*Testbed).Heal, "kill": func(b *Testbed) { b.Members[0].Kill() }} {
		t.Run(name, func(t *testing.T) {
			b, steps := startSleepers(t, "frozen-volume on 0")
			b.Play(steps)
			written := writeInBackground(b.Members[0])
			testkit.Must(t, <-writeInBackground(b.Members[1]))
			select {
			case err := <-written:
				t.Fatalf("a write to the frozen volume has returned: %v", err)
			case <-time.After(blockedFor):
			}
			thaw(b)
			testkit.Must(t, <-written)
		})
	}
}

func TestDeletedDirectory(t *testing.T) {
	b, steps := startSleepers(t, "deleted-directory on 0")
	m := b.Members[0]
	open, err := os.Create(filepath.Join(m.dataDir, "open"))
	testkit.Must(t, err)
	defer open.Close()

	b.Play(steps)
	if err := <-writeInBackground(m); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("create a file: got %v, want that the directory does not exist", err)
	}
	_, err = open.WriteString("an open file can still be written")
	testkit.Must(t, err)
	testkit.Must(t, <-writeInBackground(b.Members[1]))
}

func TestUnwritableDirectory(t *testing.T) {
	b, steps := startSleepers(t, "unwritable-directory on 0")
	b.Play(steps)
	if err := <-writeInBackground(b.Members[0]); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("create a file: got %v, want a lack of permission", err)
	}
	testkit.Must(t, <-writeInBackground(b.Members[1]))
	b.Heal()
	testkit.Must(t, <-writeInBackground(b.Members[0]))
}

func TestStepsOverlapAndEnd(t *testing.T) {
	b, steps := startSleepers(t, "sigkill on 0; sigterm on 1 for 1ms; sigkill on 1 at 1ms for 1ms; sigkill on 1 at 1h")
	first, second := b.Members[0], b.Members[1]
	b.Play(steps)
	const threeStarts = 5 // each start and each end is a generation
	testkit.Eventually(t, "the second member has restarted twice", func() bool { return second.Generation() == threeStarts })
	if first.Running() {
		t.Error("the lasting step has ended")
	}
	b.Heal()
	if !first.Running() || second.Generation() != threeStarts {
		t.Errorf("after the healing, the generations are %d and %d", first.Generation(), second.Generation())
	}
}

// The cleanup fails this test if a member notices the loss of its volume, and exits.
func TestVolumesOutlastTheMembers(t *testing.T) {
	startScripts(t, Plan{Members: 3}, `for flag; do case $flag in --data-dir=*) dir=${flag#*=}; esac; done
		echo started
		while [ -d "$dir" ]; do :; done`)
}
