package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/server"
)

// fakeMember becomes ready and ends when the test says so.
type fakeMember struct {
	ready  chan struct{}
	fail   chan error // what Run returns although nobody asked it to stop
	closed error      // what Close returns
	order  []string
}

func (m *fakeMember) Ready() <-chan struct{} { return m.ready }
func (m *fakeMember) Close() error           { m.order = append(m.order, "close"); return m.closed }
func (m *fakeMember) Run(ctx context.Context) error {
	defer func() { m.order = append(m.order, "run") }()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-m.fail:
		return err
	}
}

func TestServe(t *testing.T) {
	broken := errors.New("fsync failed")
	for _, c := range []struct {
		name   string
		script func(m *fakeMember, stop func())
		open   error
		closed error
		want   string
		logged string // words of the log's messages, in order
		told   string // to systemd
	}{
		{name: "ready, stopped", script: func(m *fakeMember, stop func()) { close(m.ready); synctest.Wait(); stop() },
			logged: "starting ready stopping", told: "READY=1 STOPPING=1"},
		{name: "long start", script: func(m *fakeMember, stop func()) {
			time.Sleep(2*startExtensionBeat + time.Second)
			close(m.ready)
			time.Sleep(time.Hour)
			stop()
		}, logged: "starting ready stopping",
			told: "EXTEND_TIMEOUT_USEC=30000000 EXTEND_TIMEOUT_USEC=30000000 READY=1 STOPPING=1"},
		{name: "stopped before ready", script: func(_ *fakeMember, stop func()) { stop() }, logged: "starting stopping",
			told: "STOPPING=1"},
		{name: "fails before ready", script: func(m *fakeMember, _ func()) { m.fail <- broken },
			want: "fsync failed", logged: "starting"},
		{name: "fails later", script: func(m *fakeMember, _ func()) { close(m.ready); synctest.Wait(); m.fail <- broken },
			want: "fsync failed", logged: "starting ready", told: "READY=1"},
		{name: "removed from the cluster", script: func(m *fakeMember, _ func()) { m.fail <- nil }, logged: "starting"},
		{name: "does not open", open: broken, want: "fsync failed", logged: "starting"},
		{name: "does not close", script: func(_ *fakeMember, stop func()) { stop() }, closed: broken, want: "close: fsync failed",
			logged: "starting stopping", told: "STOPPING=1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &fakeMember{ready: make(chan struct{}), fail: make(chan error), closed: c.closed}
				var log bytes.Buffer
				ctx, stop := context.WithCancel(context.Background())
				defer stop()
				if c.script != nil {
					go c.script(m, stop)
				}
				var told states
				err := serve(ctx, server.DefaultConfig(), hclog.New(&hclog.LoggerOptions{Output: &log}), serviceManager{tell: told.add},
					func(context.Context, server.Config, hclog.Logger) (member, error) {
						if c.open != nil {
							return nil, c.open
						}
						return m, nil
					})
				if got := errorText(err); got != c.want {
					t.Errorf("error %q, want %q", got, c.want)
				}
				if order := strings.Join(m.order, " "); c.open == nil && order != "run close" {
					t.Errorf("order of the end: %s", order)
				}
				if got := told.String(); got != c.told {
					t.Errorf("systemd was told %q, want %q", got, c.told)
				}
				var words []string
				for line := range strings.Lines(log.String()) {
					_, message, _ := strings.Cut(line, "]  ")
					words = append(words, strings.Trim(strings.Fields(message)[0], ":"))
				}
				if got := strings.Join(words, " "); got != c.logged {
					t.Errorf("logged %q, want %q:\n%s", got, c.logged, log.String())
				}
				if strings.Contains(c.logged, "ready") != strings.Contains(log.String(), "ready to serve client requests") {
					t.Errorf("ready line:\n%s", log.String())
				}
			})
		})
	}
}

func TestExplain(t *testing.T) {
	cfg := server.DefaultConfig()
	cfg.AuditLog, cfg.LogOutputs = "/var/log/audit.log", []string{"stderr", "/var/log/kv.log"}
	cfg.WALDir = "/mnt/wal/"
	const writable = "must be on a writable file system; under systemd, add its directory, or the target of a symbolic link, " +
		"to ReadWritePaths= with `systemctl edit quorumkv`)"
	for _, c := range []struct {
		err  error
		want string
	}{
		{fmt.Errorf("listen on 127.0.0.1:2379: %w", syscall.EADDRINUSE), "listen on 127.0.0.1:2379: address already in use (another " +
			"process is listening on this address: stop it, or change --listen-*-urls)"},
		{fmt.Errorf("create wal: %w", &fs.PathError{Op: "mkdir", Path: "x", Err: syscall.EROFS}),
			"create wal: mkdir x: read-only file system (--data-dir default.quorumkv " + writable},
		{fmt.Errorf("audit-log: %w", &fs.PathError{Op: "open", Path: cfg.AuditLog, Err: syscall.EROFS}),
			"audit-log: open /var/log/audit.log: read-only file system (--audit-log /var/log/audit.log " + writable},
		{&fs.PathError{Op: "open", Path: cfg.LogOutputs[1], Err: syscall.ENOSPC},
			"open /var/log/kv.log: no space left on device (the disk of --log-outputs /var/log/kv.log is full)"},
		{&fs.PathError{Op: "write", Path: "/mnt/wal/1/2.wal", Err: syscall.ENOSPC},
			"write /mnt/wal/1/2.wal: no space left on device (the disk of --wal-dir /mnt/wal/ is full)"},
		{fmt.Errorf("open state: %w", syscall.ENOMEM), "open state: cannot allocate memory (the member needs address " +
			"space to map its state file, which does not use physical memory: raise or remove the address space limit (ulimit -v, " +
			"or LimitAS= under systemd))"},
		{errors.Join(errors.New("a"), errors.New("b")), "a; b"},
	} {
		if got := oneLine(explain(c.err, cfg)); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

func TestExplainForeignOwner(t *testing.T) {
	dir, owner := "/usr/bin", 0
	if os.Getuid() == 0 {
		dir, owner = t.TempDir(), 65532
		if err := os.Chown(dir, owner, -1); err != nil {
			t.Fatal(err)
		}
	}
	denied := &fs.PathError{Op: "mkdir", Path: filepath.Join(dir, "not", "there"), Err: syscall.EACCES}
	want := fmt.Sprintf("%s is owned by user %d, but this process runs as user %d: run `chown -R %[3]d` on it", dir, owner, os.Getuid())
	if got := explain(denied, server.DefaultConfig()).Error(); !strings.Contains(got, want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	_ = os.WriteFile(filepath.Join(dir, "another program's"), nil, 0o600) // /usr/bin is not writable, and has such files already
	if got := explain(denied, server.Config{DataDir: denied.Path}).Error(); strings.Contains(got, "chown") || !strings.Contains(got, "install -d") {
		t.Errorf("below a shared directory: got %s", got)
	}
	t.Setenv("STATE_DIRECTORY", filepath.Dir(dir))
	want = fmt.Sprintf("run `chown -R %d:%d %s/`", os.Getuid(), os.Getgid(), filepath.Dir(dir))
	if got := explain(denied, server.DefaultConfig()).Error(); !strings.Contains(got, want) {
		t.Errorf("under systemd: got  %s\nwant %s", got, want)
	}
}

func TestLogOutputs(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	for range 2 {
		cfg := server.DefaultConfig()
		cfg.LogOutputs, cfg.LogLevel = []string{path}, "warn"
		l, err := openLogs(cfg)
		if err != nil {
			t.Fatal(err)
		}
		l.Info("quiet")
		l.Warn("loud")
		if err := l.Close(); err != nil || l.stderr {
			t.Fatal(err, l.stderr)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Count(string(text), `"@message":"loud"`) != 2 || strings.Contains(string(text), "quiet") {
		t.Errorf("want two JSON lines, appended:\n%s", text)
	}
	cfg := server.DefaultConfig()
	cfg.LogOutputs = []string{filepath.Join(path, "below-a-file")}
	if _, err := openLogs(cfg); err == nil || !strings.HasPrefix(err.Error(), "open log-outputs: ") {
		t.Errorf("error %v", err)
	}
}

func TestLogRotation(t *testing.T) {
	for enabled, want := range map[bool]int{false: 1, true: 2} {
		dir := t.TempDir()
		cfg := server.DefaultConfig()
		cfg.LogOutputs, cfg.EnableLogRotation, cfg.LogRotationConfigJSON = []string{filepath.Join(dir, "kv.log")}, enabled, `{"maxsize": 1}`
		file, err := openLogOutput(cfg.LogOutputs[0], cfg)
		if err != nil {
			t.Fatal(err)
		}
		for _, size := range []int{100, outputRoom} { // the largest batch of lines must fit into the smallest file
			if _, err := file.Write(make([]byte, size)); err != nil {
				t.Fatal(err)
			}
		}
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
		if files, err := os.ReadDir(dir); err != nil || len(files) != want {
			t.Errorf("rotation %t: %v, %v; want %d files", enabled, files, err, want)
		}
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return oneLine(err)
}
