package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// The log of a member alone says where it listens and what takes room on its disk, and nothing of a handover to nobody.
func TestLogOfOneMember(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	member, socket, ended := startMember(t, log)
	awaitHealth(t, socket, ended)
	if err := member.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(log.Name())
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(text), "leadership transfer") || strings.Contains(string(text), "leader transfer") {
		t.Errorf("a member alone hands over:\n%s", text)
	}
	url, peer := "unix://"+socket, "unix://"+filepath.Join(filepath.Dir(socket), "p")
	for message, want := range map[string]map[string]any{
		"listening": {"listen-client-urls": url, "advertise-client-urls": url, "listen-peer-urls": peer, "advertise-peer-urls": peer},
		"created a ballast file that reserves space for recovering from a full disk; --disk-ballast-bytes sets its size": {
			"file": "ballast", "bytes": 1048576.0},
	} {
		fields := logged(t, text, message)
		for key, value := range want {
			if fields[key] != value {
				t.Errorf("%s: %s is %v, want %v", message, key, fields[key], value)
			}
		}
	}
}

// logged returns the fields of the line with a message, none if there is no such line.
func logged(t *testing.T, log []byte, message string) map[string]any {
	t.Helper()
	for line := range bytes.Lines(log) {
		var fields map[string]any
		if err := json.Unmarshal(line, &fields); err != nil {
			t.Fatalf("%v in %s", err, line)
		}
		if fields["@message"] == message {
			return fields
		}
	}
	return nil
}
