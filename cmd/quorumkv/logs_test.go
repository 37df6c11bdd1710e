package main

import (
	"bufio"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/server"
)

func TestFailedRotationIsReportedOnStderr(t *testing.T) {
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	defer write.Close()
	defer func(stderr *os.File) { os.Stderr = stderr }(os.Stderr)
	os.Stderr = write

	// Even root cannot rename this file, because the timestamp makes its name too long.
	name := filepath.Join(t.TempDir(), strings.Repeat("q", 245)+".log")
	if err := os.WriteFile(name, make([]byte, 1<<20-10), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := server.DefaultConfig()
	cfg.LogOutputs, cfg.EnableLogRotation, cfg.LogRotationConfigJSON = []string{name}, true, `{"maxsize":1}`
	l, err := openLogs(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	l.Info("this line does not fit")
	_ = read.SetReadDeadline(time.Now().Add(time.Minute)) // without it, a failure would hang
	line, err := bufio.NewReader(read).ReadString('\n')
	if !strings.Contains(line, "failed to write to a log file") || !strings.Contains(line, "can't rename log file") {
		t.Errorf("stderr has %q: %v", line, err)
	}
}
