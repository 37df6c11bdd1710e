package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const jobTTL = 3 // seconds

// lockedJob is a job under `quorumctl lock`. In its scripts, `sh work` runs until the test calls finish.
type lockedJob struct {
	*testing.T
	client *clientv3.Client
	dir    string
	gate   *os.File
	setup  string // prepares a shell, and sets $lock to the command line up to the job
}

func newLockedJob(t *testing.T) *lockedJob {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Nodes: 1, InMemory: true})
	j := &lockedJob{T: t, client: c.Client(), dir: t.TempDir()}
	j.setup = fmt.Sprintf("cd '%s'; ulimit -c 0; lock='%s --endpoints=%s lock job --ttl %d --'; ", j.dir, quorumctlPath(t),
		c.Nodes[0].ClientAddr, jobTTL)
	testkit.Must(t, unix.Mkfifo(filepath.Join(j.dir, "gate"), 0o600))
	j.gate = orFail(os.OpenFile(filepath.Join(j.dir, "gate"), os.O_RDWR, 0))(t)
	t.Cleanup(j.finish)
	// The script runs its argument once finish can no longer be missed.
	testkit.Must(t, os.WriteFile(filepath.Join(j.dir, "work"), []byte(`exec 3<gate; eval "$1"; echo working; read line <&3`), 0o600))
	return j
}

func (j *lockedJob) finish() { j.gate.Close() }

// start runs a shell in a new process group.
func (j *lockedJob) start(script string) *cluster.Command {
	return cluster.Background(j, "bash", []string{"-c", j.setup + script})
}

func (j *lockedJob) isLocked() bool {
	return orFail(j.client.Get(j.Context(), "job/", clientv3.WithPrefix()))(j.T).Count > 0
}

// expectRenewal waits until a lease has expired that is longer than the lock's, and expects the lock to be held.
func (j *lockedJob) expectRenewal() {
	j.Helper()
	ctx, cancel := context.WithTimeout(j.Context(), patience)
	defer cancel()
	lease := orFail(j.client.Grant(ctx, jobTTL+1))(j.T)
	put := orFail(j.client.Put(ctx, "timer", "", clientv3.WithLease(lease.ID)))(j.T)
	if expiry := <-j.client.Watch(ctx, "timer", clientv3.WithRev(put.Header.Revision+1)); len(expiry.Events) == 0 {
		j.Fatalf("the lease did not expire: %v", expiry.Err())
	}
	if !j.isLocked() {
		j.Fatal("the lock is free while the job runs")
	}
}

func (j *lockedJob) expectEnd(lock *cluster.Command, wantCode int) (output string) {
	j.Helper()
	code, output := lock.AwaitExit(patience)
	if locked := j.isLocked(); code != wantCode || locked {
		j.Errorf("exit code %d, want %d; locked: %v\n%s", code, wantCode, locked, output)
	}
	return output
}

// The signal ends the command, but not its child.
func TestLockWaitsForChildrenAfterASignal(t *testing.T) {
	for name, child := range map[string]string{
		"SIGTERM to quorumctl": `sh work "kill -TERM $PPID"`,
		"child in a session":   `setsid sh work "kill -TERM $PPID"`,
		"SIGHUP to the group":  `sh work "trap : HUP; kill -HUP 0"`,
		"SIGINT to the group":  `sh work "trap : INT; kill -INT 0"`,
		"SIGQUIT to the group": `sh work "trap : QUIT; kill -QUIT 0"`,
	} {
		t.Run(name, func(t *testing.T) {
			j := newLockedJob(t)
			lock := j.start(`exec env --default-signal $lock sh -c 'trap "exit 7" TERM HUP INT QUIT; ` + child + ` & wait'`)
			lock.AwaitLine("working", patience)
			j.expectRenewal()
			lock.AwaitLine("the lock is held until they end", patience)
			j.finish()
			j.expectEnd(lock, 7)
		})
	}
}

func TestLockOutlastsFurtherSignals(t *testing.T) {
	j := newLockedJob(t)
	lock := j.start(`exec $lock sh -c 'trap "echo forwarded" TERM; sh work & until wait; do :; done'`)
	lock.AwaitLine("working", patience)
	lock.Signal(unix.SIGTERM)
	lock.AwaitLine("forwarded", patience)
	j.expectRenewal()
	for _, s := range []unix.Signal{unix.SIGINT, unix.SIGHUP, unix.SIGQUIT, unix.SIGABRT, unix.SIGSEGV, unix.SIGPIPE, unix.SIGTERM} {
		lock.Signal(s)
	}
	j.expectRenewal()
	lock.AwaitLines("forwarded", 2, patience)
	j.finish()
	j.expectEnd(lock, 0)
}

func TestLockIsReleasedBesideADaemon(t *testing.T) {
	for name, script := range map[string]string{
		"no signal":   `exec $lock sh -c '$daemon'`,
		"under nohup": `trap "" HUP; exec $lock sh -c 'kill -HUP 0; $daemon'`,
		"older child": `$daemon; exec $lock sh -c 'trap "" TERM; kill -TERM $PPID'`,
	} {
		t.Run(name, func(t *testing.T) {
			j := newLockedJob(t)
			const daemon = "mkfifo ready; setsid sh work >ready 2>&1 & read line <ready"
			j.expectEnd(j.start(strings.ReplaceAll(script, "$daemon", daemon)), 0)
		})
	}
}

// kill -0 also finds a zombie.
func TestLockLeavesNoZombies(t *testing.T) {
	j := newLockedJob(t)
	j.expectEnd(j.start(`exec $lock sh -c 'orphan=$(sh work >/dev/null & echo $!); kill $orphan; while kill -0 $orphan; do :; done'`), 0)
}

func TestLockedCommandKeepsItsTerminal(t *testing.T) {
	j := newLockedJob(t)
	fd := orFail(unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0))(t)
	terminal := &topTerminal{t: t, ours: os.NewFile(uintptr(fd), "terminal")}
	defer terminal.ours.Close()
	testkit.Must(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	theirs := orFail(os.OpenFile(fmt.Sprint("/dev/pts/", orFail(unix.IoctlGetUint32(fd, unix.TIOCGPTN))(t)), os.O_RDWR|unix.O_NOCTTY, 0))(t)
	defer theirs.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	lock := exec.CommandContext(ctx, "bash", "-c",
		j.setup+`exec $lock sh -c 'trap "exit 7" INT; read name </dev/tty; echo "hello, $name"; sh work & wait'`)
	lock.Stdin, lock.Stdout, lock.Stderr = theirs, theirs, theirs
	lock.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	testkit.Must(t, lock.Start())
	expect := func(text string) {
		t.Helper()
		terminal.await(text, func() bool { return strings.Contains(terminal.written, text) })
	}
	orFail(terminal.ours.WriteString("operator\n"))(t)
	expect("hello, operator")
	expect("working")
	orFail(terminal.ours.WriteString("\x03"))(t) // Ctrl-C, which a shell's background command ignores
	j.expectRenewal()
	expect("the lock is held until they end")
	j.finish()
	if err := lock.Wait(); lock.ProcessState.ExitCode() != 7 || j.isLocked() {
		t.Errorf("%v, want exit code 7 and a free lock", err)
	}
}
