package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDryRun(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	flags := []string{"--dry-run", "--data-dir", data, "--listen-client-urls", "http://127.0.0.1:0", "--advertise-client-urls",
		"http://127.0.0.1:0", "--listen-peer-urls", "http://127.0.0.1:0"}
	for _, tc := range []struct {
		more []string
		code int
		says []string
	}{
		{[]string{"--log-outputs", filepath.Join(dir, "log")}, 0, []string{data, "bootstrap a new, EMPTY cluster", "found nothing"}},
		{[]string{"--log-outputs", filepath.Join(data, "log"), "--observer"}, 1, []string{"refuse to start", "- observer applies", "- write to " + data}},
		{[]string{"--heartbeat-interval", "soon", "--log-level", "loud"}, 2, []string{"- --heartbeat-interval", "- --log-level"}},
	} {
		var stdout, stderr strings.Builder
		if code := run(append(tc.more, flags...), &stdout, &stderr); code != tc.code {
			t.Errorf("%q: exit code %d, want %d\n%s%s", tc.more, code, tc.code, &stdout, &stderr)
		}
		for _, want := range tc.says {
			if !strings.Contains(stdout.String(), want) {
				t.Errorf("%q: the report lacks %q:\n%s", tc.more, want, &stdout)
			}
		}
	}
	if created, err := os.ReadDir(dir); err != nil || len(created) > 0 {
		t.Errorf("the dry runs created %v (%v)", created, err)
	}
}
