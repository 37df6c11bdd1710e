package drills

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestLocalDrillReportsCrash sends SIGABRT to a member, which then exits as it does after a panic.
func TestLocalDrillReportsCrash(t *testing.T) {
	work, dir := t.TempDir(), reportDir(t)
	server, pids := filepath.Join(work, "server"), filepath.Join(work, "pids")
	script := fmt.Sprintf("#!/bin/sh\ncase $1 in --config-file) echo $$ >>'%s';; esac\nexec '%s' \"$@\"\n", pids, cluster.QuorumKV(t).Path)
	testkit.Must(t, os.WriteFile(server, []byte(script), 0o700))
	drill := cluster.Background(t, cluster.Quorumctl(t),
		[]string{"drill", "slow-network", "--local", "3", "--duration", "5s", "--server", server, "--report", dir})
	drill.AwaitLine("round 1", limit)
	text, err := os.ReadFile(pids)
	testkit.Must(t, err)
	pid, err := strconv.Atoi(strings.Fields(string(text))[0])
	testkit.Must(t, err)
	testkit.Must(t, unix.Kill(pid, unix.SIGABRT))

	code, output := drill.AwaitExit(limit)
	r := parseReport(t, dir)
	if code != 1 || r.Verdict != report.Missed || Acceptable(r) || !strings.Contains(r.Summary, "exited unexpectedly") {
		t.Errorf("exit code %d, verdict %s: %s\n%s", code, r.Verdict, r.Summary, output)
	}
	if crashes := crashesIn(t, dir, r); len(crashes) != 2 {
		t.Errorf("found %q, want the note and the line of the server log", crashes)
	}
}
