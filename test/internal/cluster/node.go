package cluster

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// readyLine is part of the line that a server prints once it serves clients.
const readyLine = "ready to serve client requests"

const (
	readyTimeout = 60 * time.Second // a busy machine is no reason to fail; a hang is
	stopTimeout  = 20 * time.Second
)

// Node is one member: fixed ports, directory and command line, and at most one process at a time.
type Node struct {
	Name       string
	Dir        string // data directory
	ClientAddr string // host:port
	PeerAddr   string // host:port, or the name of a socket

	t          T
	tls        *tls.Config
	work       string // working directory of its processes
	peerURL    string
	program    Program
	args       []string
	enter      []string // see Host
	cgroup     *Cgroup  // nil: the test's own
	proc       *process // nil before the first start
	earlier    []string // what earlier processes printed last
	paused     bool
	mayExit    bool
	generation atomic.Int64 // see Generation

	plantedCrash string // see MayPanic
}

const advertise = "--advertise-client-urls="

// ClientURL is where clients find the node.
func (n *Node) ClientURL() string {
	for _, arg := range n.args {
		if url, ok := strings.CutPrefix(arg, advertise); ok {
			return url
		}
	}
	return "http://" + n.ClientAddr
}

// PeerURL is where other members find the node.
func (n *Node) PeerURL() string { return n.peerURL }

// Args returns the node's command line without the program.
func (n *Node) Args() []string { return append([]string(nil), n.args...) }

// Generation changes whenever the node starts or ends. Safe from any goroutine: two equal values before and after a
// request mean that one and the same process answered it. It is odd while the process is meant to run.
func (n *Node) Generation() int64 { return n.generation.Load() }

// Set changes flags of the next start, each given as --name=value, and adds those that are new.
func (n *Node) Set(flags ...string) {
	n.args = slices.Clone(n.args) // others may still read the URL of before
	for _, flag := range flags {
		name, _, _ := strings.Cut(flag, "=")
		if i := slices.IndexFunc(n.args, func(arg string) bool { return strings.HasPrefix(arg, name+"=") }); i >= 0 {
			n.args[i] = flag
		} else {
			n.args = append(n.args, flag)
		}
	}
}

// Unset removes flags, given by name, for the next start.
func (n *Node) Unset(names ...string) {
	n.args = slices.DeleteFunc(slices.Clone(n.args), func(arg string) bool {
		name, _, _ := strings.Cut(arg, "=")
		return slices.Contains(names, name)
	})
}

// Use makes the next start of the node one of another program.
func (n *Node) Use(p Program) { n.program = p }

// Running reports whether the process lives; a paused one does.
func (n *Node) Running() bool { return n.proc != nil && n.proc.running() }

// Start launches the process and returns at once.
func (n *Node) Start() {
	n.t.Helper()
	if n.Running() {
		n.t.Fatalf("start %s: it runs already", n.Name)
	}
	n.judgeExit()
	if n.proc != nil {
		n.earlier = append(n.earlier, n.proc.output.tail(30)...)
		n.earlier = append(n.earlier, "--- process ended: "+n.proc.state.String())
		n.earlier = n.earlier[max(0, len(n.earlier)-200):]
	}
	path, args := n.program.Path, n.args
	if len(n.enter) > 0 {
		path, args = n.enter[0], slices.Concat(n.enter[1:], []string{path}, args)
	}
	if n.cgroup != nil {
		path, args = n.cgroup.wrap(path, args)
	}
	proc, err := spawn(path, args, n.work)
	if err != nil {
		n.t.Fatalf("start %s: %v", n.Name, err)
	}
	n.proc, proc.isEtcd = proc, n.program.IsEtcd()
	n.generation.Add(1)
}

// AwaitReady blocks until the node says that it serves clients, and returns how long that took since its start.
func (n *Node) AwaitReady() time.Duration {
	n.t.Helper()
	if _, ok := n.AwaitLog(readyLine, readyTimeout); !ok {
		n.t.Fatalf("await %s: no line %q after %v (running: %v)", n.Name, readyLine, readyTimeout, n.Running())
	}
	return time.Since(n.proc.started)
}

// AwaitLog blocks until the current process has printed a line with text. It returns false when the process ended or the
// time passed without it.
func (n *Node) AwaitLog(text string, timeout time.Duration) (string, bool) {
	n.t.Helper()
	return n.AwaitLogs(text, 1, timeout)
}

// AwaitLogs is AwaitLog for the count-th line with text.
func (n *Node) AwaitLogs(text string, count int, timeout time.Duration) (string, bool) {
	n.t.Helper()
	if n.proc == nil {
		n.t.Fatalf("await log of %s: it was never started", n.Name)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return n.proc.output.await(ctx, text, count)
}

// Restart starts a node that has ended, with the same command line, and waits until it is ready.
func (n *Node) Restart() time.Duration {
	n.t.Helper()
	n.Start()
	return n.AwaitReady()
}

// Exit says how a process ended.
type Exit struct {
	Code    int           // -1 when a signal ended it
	Elapsed time.Duration // from the signal, or from the start when there was none
	Output  []string
}

// Stop sends SIGTERM and waits for the end.
func (n *Node) Stop() Exit {
	n.t.Helper()
	begin := time.Now()
	n.signal(unix.SIGTERM)
	return n.AwaitExit(begin, stopTimeout)
}

// Terminate sends SIGTERM and returns at once.
func (n *Node) Terminate() {
	n.t.Helper()
	n.signal(unix.SIGTERM)
	n.proc.endExpected = true
}

// AwaitExit waits until the process has ended, whoever ended it.
func (n *Node) AwaitExit(since time.Time, timeout time.Duration) Exit {
	n.t.Helper()
	if n.proc == nil {
		n.t.Fatalf("await exit of %s: it was never started", n.Name)
	}
	if !n.proc.wait(timeout) {
		n.proc.endExpected, n.proc.judged = true, true
		n.proc.signal(unix.SIGQUIT) // prints the goroutines, which show where the process hangs
		n.proc.wait(stopTimeout)
		n.t.Fatalf("await exit of %s: still running after %v\n%s", n.Name, timeout, n.story(keepLines))
	}
	n.proc.endExpected = true
	if n.generation.Load()%2 == 1 {
		n.generation.Add(1)
	}
	n.paused = false
	return Exit{Code: n.proc.state.ExitCode(), Elapsed: n.proc.ended.Sub(since), Output: n.proc.output.tail(keepLines)}
}

// Kill sends SIGKILL and waits for the end.
func (n *Node) Kill() {
	n.t.Helper()
	begin := time.Now()
	n.signal(unix.SIGKILL)
	n.AwaitExit(begin, stopTimeout)
}

// Pause stops the process with SIGSTOP; on return it no longer runs.
func (n *Node) Pause() {
	n.t.Helper()
	n.signal(unix.SIGSTOP)
	if err := n.proc.awaitStopped(); err != nil {
		n.t.Fatalf("pause %s: %v", n.Name, err)
	}
	n.paused = true
}

// Continue lets a paused process run again.
func (n *Node) Continue() {
	n.t.Helper()
	n.signal(unix.SIGCONT)
	n.paused = false
}

func (n *Node) signal(s unix.Signal) {
	n.t.Helper()
	if !n.Running() {
		n.t.Fatalf("send %v to %s: it does not run", s, n.Name)
	}
	if err := n.proc.signal(s); err != nil {
		n.t.Fatalf("send %v to %s: %v", s, n.Name, err)
	}
}

// Log returns the last lines of the current process.
func (n *Node) Log(lines int) []string {
	if n.proc == nil {
		return nil
	}
	return n.proc.output.tail(lines)
}

// End kills the process if it is running, and judges its exit. The cluster's cleanup calls it. A test that mounts a volume for the node
// registers it as a cleanup again, so that the process ends before the volume is unmounted.
func (n *Node) End() {
	if n.Running() {
		n.proc.endExpected = true
		n.proc.signal(unix.SIGKILL)
		if !n.proc.wait(stopTimeout) {
			return // a process on a frozen volume ends only after the thaw
		}
	}
	n.judgeExit()
}

// story is what the node printed, for a failed test.
func (n *Node) story(lines int) string {
	state := "never started"
	var out []string
	if n.proc != nil {
		state = "running"
		if !n.proc.running() {
			state = n.proc.state.String()
		}
		out = append(append(out, n.earlier...), n.proc.output.tail(keepLines)...)
		out = out[max(0, len(out)-lines):]
	}
	return fmt.Sprintf("=== %s (%s), %s %s\n%s", n.Name, state, n.program.Path, strings.Join(n.args, " "),
		strings.Join(out, "\n"))
}

// Wipe removes the data directory of a node that does not run.
func (n *Node) Wipe() {
	n.t.Helper()
	if n.Running() {
		n.t.Fatalf("wipe %s: it runs", n.Name)
	}
	if err := os.RemoveAll(n.Dir); err != nil {
		n.t.Fatalf("wipe %s: %v", n.Name, err)
	}
}

// CPU returns the processor time that the current process has used.
func (n *Node) CPU() time.Duration {
	n.t.Helper()
	used, err := processorTime(n.proc.cmd.Process.Pid)
	if err != nil {
		n.t.Fatalf("read CPU time of %s: %v", n.Name, err)
	}
	return used
}

// RSS returns the memory that the current process holds, in bytes.
func (n *Node) RSS() int64 {
	n.t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.proc.cmd.Process.Pid))
	if err != nil {
		n.t.Fatalf("read memory of %s: %v", n.Name, err)
	}
	for line := range strings.SplitSeq(string(text), "\n") {
		if rest, found := strings.CutPrefix(line, "VmRSS:"); found {
			kib, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			if err != nil {
				n.t.Fatalf("read memory of %s: %v", n.Name, err)
			}
			return kib << 10
		}
	}
	n.t.Fatalf("read memory of %s: no VmRSS", n.Name)
	return 0
}

// Memory returns what the current process holds in memory, in bytes: its own, which is heap, stacks and the like, and of
// mapped files, which the kernel takes back when it needs the room. Safe from any goroutine while the process runs.
func (n *Node) Memory() (anonymous, file int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.proc.cmd.Process.Pid))
	if err != nil {
		return 0, 0, fmt.Errorf("read memory of %s: %w", n.Name, err)
	}
	found := 0
	for line := range strings.SplitSeq(string(text), "\n") {
		name, rest, _ := strings.Cut(line, ":")
		to := &anonymous
		switch name {
		case "RssAnon":
		case "RssFile":
			to = &file
		default:
			continue
		}
		kib, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
		if err != nil {
			return 0, 0, fmt.Errorf("read memory of %s: %q: %w", n.Name, line, err)
		}
		*to, found = kib<<10, found+1
	}
	if found != 2 {
		return 0, 0, fmt.Errorf("read memory of %s: no RssAnon and RssFile", n.Name)
	}
	return anonymous, file, nil
}
