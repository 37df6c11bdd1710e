package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// topTerminal is a pseudo-terminal in which quorumctl top runs.
type topTerminal struct {
	t            *testing.T
	ours, theirs *os.File
	before       unix.Termios
	cmd          *exec.Cmd
	written      string
}

func orFail[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func startTop(t *testing.T, keyboard bool, args ...string) *topTerminal {
	t.Helper()
	fd := orFail(unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0))(t)
	p := &topTerminal{t: t, ours: os.NewFile(uintptr(fd), "terminal")}
	t.Cleanup(func() { p.ours.Close() })
	if err := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	p.theirs = orFail(os.OpenFile(fmt.Sprint("/dev/pts/", orFail(unix.IoctlGetUint32(fd, unix.TIOCGPTN))(t)), os.O_RDWR|unix.O_NOCTTY, 0))(t)
	t.Cleanup(func() { p.theirs.Close() })
	p.before = p.modes()
	p.cmd = exec.CommandContext(t.Context(), cluster.Quorumctl(t), append([]string{"top"}, args...)...)
	p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr = []string{"TERM=xterm"}, p.theirs, p.theirs
	if keyboard {
		p.cmd.Stdin = p.theirs
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *topTerminal) modes() unix.Termios {
	return *orFail(unix.IoctlGetTermios(int(p.theirs.Fd()), unix.TCGETS))(p.t)
}

var topRow = regexp.MustCompile(`\x1b\[(\d+);1H\x1b\[K(?:\x1b\[\d+m)?([^\x1b]*)`)

func (p *topTerminal) screen() string {
	rows := make([]string, 25)
	for _, row := range topRow.FindAllStringSubmatch(p.written, -1) {
		rows[orFail(strconv.Atoi(row[1]))(p.t)] = row[2]
	}
	return strings.Join(rows, "\n")
}

func (p *topTerminal) await(what string, there func() bool) {
	p.t.Helper()
	p.ours.SetReadDeadline(time.Now().Add(patience))
	for buffer := make([]byte, 4096); !there(); {
		n, err := p.ours.Read(buffer)
		if err != nil {
			p.t.Fatalf("no %s: %v\n%s", what, err, p.screen())
		}
		p.written += string(buffer[:n])
	}
}

// press types keys, and waits until the screen matches a pattern.
func (p *topTerminal) press(keys, pattern string) {
	p.t.Helper()
	orFail(p.ours.WriteString(keys))(p.t)
	p.await(pattern, func() bool { return regexp.MustCompile(pattern).MatchString(p.screen()) })
}

// ends wants top to end with that code, and to leave the terminal as it was.
func (p *topTerminal) ends(code int) {
	p.t.Helper()
	p.await("first screen", func() bool { return strings.Contains(p.written, "\x1b[?7h\x1b[?25h\x1b[?1049l") })
	if err := p.cmd.Wait(); p.cmd.ProcessState.ExitCode() != code || p.modes() != p.before || strings.Contains(p.written, "\a") {
		p.t.Errorf("top ends with %v and the modes %+v, after %q", err, p.modes(), p.written)
	}
}

// TestTop walks through the views of quorumctl top in a terminal, and prints them without one.
func TestTop(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{
		Nodes: 3, Program: cluster.QuorumKV(t), InMemory: true, Flags: []string{"--enable-drills", "--drills-token=the-token-of-this-test"},
	})
	endpoint := "--endpoints=" + c.Nodes[0].ClientURL()
	ctl := func(line string, code int, pattern string) {
		t.Helper()
		r := cluster.Run(t, cluster.Quorumctl(t), append(strings.Fields(line), endpoint, "--command-timeout=20s"), time.Minute)
		if out := r.Stdout + r.Stderr; r.Code != code || !regexp.MustCompile(pattern).MatchString(out) || strings.ContainsAny(out, "\x1b\a") {
			t.Fatalf("%s: exit code %d, and not %s in %q", line, r.Code, pattern, out)
		}
	}
	for _, line := range []string{
		"put shop/\x1b]0;x\a old", "put shop/\x1b]0;x\a new", "lease grant 600",
		`put vault/db {"apiVersion":"v1","kind":"Secret","data":{"a":"c3dvcmQ="}}`,
	} {
		ctl(line, 0, "")
	}

	p := startTop(t, true, endpoint)
	p.press("", "MEMBER +ROLE")
	p.press("2", `> shop/ +1 key +\d+ B\n  vault/`)
	p.press("\r", `> \\x1b]0;x\\a`)
	p.press("\r", `version 2.*\n\nnew`)
	p.press("h", `- old\n\+ new`)
	p.press("3", `of 10 min`)
	p.press("4", `> Failover`)
	p.press("\r\rthe-token-of-this-test\ryes\r", `Failover is running`)
	ctl("top --drills", 0, `(?s)failover .*Failover is running`)
	p.press("e", `Failover (ended early|could not run)`) // which depends on whether it has got to its first fault
	if err := unix.IoctlSetWinsize(int(p.theirs.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 5, Col: 60}); err != nil {
		t.Fatal(err)
	}
	p.press("", `^(\n.*){4}\n.*q quit`)
	p.press("q", "")
	p.ends(0)

	for _, keyboard := range []bool{true, false} {
		p = startTop(t, keyboard, endpoint, "--keys", "vault/db")
		p.press("", `a: \(hidden\)`)
		if err := p.cmd.Process.Signal(unix.SIGTERM); err != nil {
			t.Fatal(err)
		}
		p.ends(0)
	}

	ctl("top --keys shop/", 0, `^shop/\\x1b]0;x\\a\n$`)
	ctl("top --keys vault/db -w json", 0, `"value":null,"hidden":true`)
	ctl("top --keys --drills", 128, "only one of")
	for _, line := range []string{
		"user add root:root", "user add ann:ann", "role add shop", "role grant-permission shop read shop/ --prefix", "user grant-role ann shop",
		"auth enable",
	} {
		ctl(line, 0, "")
	}
	ctl("top --keys", 1, "--user")
	ctl("top --keys --user=ann:ann", 0, `^shop/   1 key\n$`)
	ctl("top --keys vault/db --user=ann:ann", 1, "permission denied")
	p = startTop(t, true, endpoint, "--keys", "--user=ann:ann")
	p.press("", `> shop/ +1 key\n\n`)
	ctl("user delete ann --user=root:root", 0, "")
	p.ends(1)
}
