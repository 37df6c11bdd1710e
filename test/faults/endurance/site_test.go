package endurance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

const workstation host = "workstation"

// site is the set of machines that test/deploy/machines/ansible/staging.sh runs. That script describes the files in dir.
type site struct {
	dir, logs string
	apps      []host
	volumes   map[host]*hosts.Volume
}

func deploy(ctx context.Context, t *testing.T, o options, logs string) *site {
	s := &site{dir: t.TempDir(), logs: logs, apps: []host{"app1"}, volumes: map[host]*hosts.Volume{}}
	if o.mode == withPatroni {
		s.apps = append(s.apps, "app2")
	}
	hosts.MountTmpfs(t, s.dir)
	for _, h := range members {
		s.mountVolume(t, h, 1<<30)
	}
	const backupBytesPerSecond = 500_000
	s.mountVolume(t, backupHost, 1<<30+backupBytesPerSecond*int64(o.duration.Seconds()))
	s.runScript(ctx, t, o)
	t.Cleanup(func() {
		for _, v := range s.volumes {
			v.Reset() // a process that waits for a frozen volume cannot be killed
		}
		s.saveJournals(t)
	})
	return s
}

func (s *site) mountVolume(t *testing.T, h host, bytes int64) {
	testkit.Must(t, os.MkdirAll(s.volumeDir(h), 0o700))
	s.volumes[h] = hosts.MountVolume(t, s.volumeDir(h), bytes, "mkfs.ext4", "-q", "-m", "0")
}

// runScript returns when the deployment is complete.
func (s *site) runScript(ctx context.Context, t *testing.T, o options) {
	log, err := os.Create(filepath.Join(s.logs, "machines.log"))
	testkit.Must(t, err)
	defer log.Close()
	script := exec.Command("../../deploy/machines/ansible.sh", "staging", s.dir, string(o.mode), o.commit)
	script.Env, script.Stdout, script.Stderr = append(os.Environ(), "LOGS="+s.logs), log, log
	script.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // after Ctrl-C, the test still needs the machines
	testkit.Must(t, script.Start())
	exited := make(chan struct{})
	go func() {
		script.Wait() // the state says how it ended
		close(exited)
	}()
	t.Cleanup(func() {
		syscall.Kill(-script.Process.Pid, syscall.SIGTERM) // an error means that it has ended
		<-exited
	})

	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	for !exists(filepath.Join(s.dir, "ready")) {
		select {
		case <-ctx.Done():
			t.Fatalf("deploy: %v", context.Cause(ctx))
		case <-exited:
			output, err := os.ReadFile(log.Name())
			testkit.Must(t, err)
			t.Fatalf("deploy: %v\n%s", script.ProcessState, output)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func (s *site) volumeDir(h host) string { return filepath.Join(s.dir, "volumes", string(h)) }

// file returns the path at which the test finds a host's file.
func (s *site) file(h host, path string) string {
	return filepath.Join(s.dir, "machines", string(h), "root", path)
}

func (s *site) pid(h host) (int, error) {
	text, err := os.ReadFile(filepath.Join(s.dir, string(h)+".pid"))
	if err != nil {
		return 0, fmt.Errorf("%s is off: %w", h, err)
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// output runs shell commands as root on a host.
func (s *site) output(ctx context.Context, h host, commands string) (string, error) {
	pid, err := s.pid(h)
	if err != nil {
		return "", err
	}
	text, err := execute(ctx, "nsenter", "--target", strconv.Itoa(pid), "--all", "env", "PATH=/usr/sbin:/usr/bin", "bash", "-ec", commands)
	if err != nil {
		err = fmt.Errorf("%s: %s: %w", h, commands, err)
	}
	return text, err
}

func (s *site) on(ctx context.Context, h host, commands string) error {
	_, err := s.output(ctx, h, commands)
	return err
}

// shutDown is SIGRTMIN+4, on which systemd stops all services and powers off.
const shutDown = syscall.Signal(38)

// powerOff sends the signal to the host's systemd, unless the host is off.
func (s *site) powerOff(ctx context.Context, h host, signal syscall.Signal) error {
	if exists(s.offFile(h)) {
		return nil
	}
	pid, err := s.pid(h)
	if err != nil {
		return err
	}
	if err := errors.Join(os.WriteFile(s.offFile(h), nil, 0o600), syscall.Kill(pid, signal)); err != nil {
		return err
	}
	return await(ctx, func() error {
		if _, err := s.pid(h); err == nil {
			return fmt.Errorf("%s is still running", h)
		}
		return nil
	})
}

func (s *site) powerOn(ctx context.Context, h host) error {
	if err := os.RemoveAll(s.offFile(h)); err != nil {
		return err
	}
	return await(ctx, func() error { return s.on(ctx, h, "true") })
}

func (s *site) offFile(h host) string { return filepath.Join(s.dir, string(h)+".off") }

// journal also works for a host that is off, and after an interruption.
func (s *site) journal(h host, options ...string) (string, error) {
	return execute(context.Background(), append([]string{"journalctl", "--utc", "--directory", s.file(h, "var/log/journal")}, options...)...)
}

func (s *site) saveJournals(t *testing.T) {
	for h := range s.units() {
		text, err := s.journal(h, "--output=short-precise")
		if err := errors.Join(err, os.WriteFile(filepath.Join(s.logs, string(h)+".log"), []byte(text), 0o644)); err != nil {
			t.Errorf("save the journal of %s: %v", h, err)
		}
	}
}

// units returns the service that the playbook has installed on each host.
func (s *site) units() map[host]string {
	units := map[host]string{backupHost: "quorumkv-backup"}
	for _, h := range members {
		units[h] = "quorumkv"
	}
	for _, h := range s.apps {
		units[h] = "quorumkv-haproxy"
	}
	return units
}
