// Package packaging checks the systemd units and the package versions without installing anything. test/deploy/machines runs the units.
package packaging

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
)

func TestUnitSettings(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/quorumkv.service")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(text), "\n")
	for setting, why := range map[string]string{
		"StartLimitIntervalSec=0": "systemd stops retrying after five failed starts",
		"LogsDirectory=quorumkv":  "an audit log below /var/log is not writable",
		"NoNewPrivileges=yes":     "the service can gain privileges",
		"PrivateTmp=yes":          "the service has no writable /tmp",

		"RestartPreventExitStatus=0":   "a removed member that is started again restarts forever",
		"TimeoutStartFailureMode=kill": "a member whose start has timed out exits with 0, and stays down",

		"AssertPathIsMountPoint=!/var/lib/private/quorumkv": "a member whose disk is mounted at the old path starts without its data",
	} {
		if !slices.Contains(lines, setting) {
			t.Errorf("without %s, %s", setting, why)
		}
	}
	if slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "DynamicUser=") }) {
		t.Error("with DynamicUser, neither a restored directory nor a disk mounted at /var/lib/quorumkv can be used")
	}
}

// The Go runtime ends a crashed program with exit status 2, and systemd takes SIGHUP and SIGPIPE for a clean exit.
func TestUnitsRestartAfterCrashes(t *testing.T) {
	for _, unit := range []string{"quorumkv.service", "quorumkv-backup.service"} {
		settings := unitSettings(t, unit)
		values := func(name string) []string { return strings.Fields(strings.Join(settings[name], " ")) }
		if slices.Contains(values("RestartPreventExitStatus"), "2") {
			t.Errorf("%s stays down after a panic", unit)
		}
		for _, signal := range []string{"SIGHUP", "SIGPIPE"} {
			if !slices.Contains(values("Restart"), "always") && !slices.Contains(values("RestartForceExitStatus"), signal) {
				t.Errorf("%s stays down after %s", unit, signal)
			}
		}
	}
}

func TestPackageHasNeedrestartException(t *testing.T) {
	contents, err := os.ReadFile("../../../deploy/package/nfpm.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(contents), "src: deploy/needrestart/quorumkv.conf, dst: /etc/needrestart/conf.d/") {
		t.Error("after an upgrade with apt, needrestart restarts the members on all hosts together")
	}
}

// TestVersions runs version.sh in a source tree of its own, on builds from the oldest to the newest.
func TestVersions(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	script, err := os.ReadFile("../../../deploy/package/version.sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	run := func(commands string) string {
		t.Helper()
		cmd := exec.Command("bash", "-euc", `
			release() { echo "const Release = \"$1\"" >internal/cli/buildinfo/buildinfo.go; }
			commit() { git add . && GIT_COMMITTER_DATE="$1 +0100" git -c user.name=test -c user.email=test commit -q --allow-empty -m test; }
			`+commands)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "TZ=Asia/Tokyo", "SCRIPT=" + string(script)}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", commands, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	run(`mkdir -p deploy/package internal/cli/buildinfo; echo "$SCRIPT" >deploy/package/version.sh`)

	_, noDpkg := exec.LookPath("dpkg")
	previous := "0.0.0~20270115080000.g0123456" // a package from before the first release
	for _, c := range []struct{ change, args, want string }{
		{"release 0.1.0", "", "0.1.0"}, // a source archive
		{"git init -q; commit 1800000000", "", "0.1.0+20270115080000.gCOMMIT"},
		{"commit 1800000001; git tag v9.9.9", "", "0.1.0+20270115080001.gCOMMIT"},
		{"echo >>deploy/package/version.sh", "", "0.1.0+20270115080001.gCOMMIT.dirty"},
		{"release 0.2.0-rc.1; commit 1800000002", "--release", "0.2.0-rc.1"},
		{"commit 1800000003", "", "0.2.0-rc.1+20270115080003.gCOMMIT"},
		{"release 0.2.0; commit 1800000004", "--release", "0.2.0"},
	} {
		run(c.change)
		got := run("bash deploy/package/version.sh " + c.args)
		want := c.want
		if before, after, found := strings.Cut(want, "COMMIT"); found { // some cases have no repository
			want = before + run("git rev-parse HEAD")[:8] + after
		}
		if got != want {
			t.Errorf("after %s: got %q, want %q", c.change, got, want)
		}
		packaged := strings.Replace(got, "-", "~", 1) // as nfpm writes a prerelease
		if noDpkg == nil && exec.Command("dpkg", "--compare-versions", previous, "lt", packaged).Run() != nil {
			t.Errorf("dpkg does not sort %s before %s", previous, packaged)
		}
		previous = packaged
	}
}

func TestReleaseVersionAgrees(t *testing.T) {
	out, err := exec.Command("../../../deploy/package/version.sh", "--release").CombinedOutput()
	if got := strings.TrimSpace(string(out)); err != nil || got != buildinfo.Release {
		t.Errorf("version.sh --release: got %q, %v; want %s", got, err, buildinfo.Release)
	}
	chart, err := os.ReadFile("../../../deploy/chart/Chart.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if want := `appVersion: "` + buildinfo.Release + `"`; !slices.Contains(strings.Split(string(chart), "\n"), want) {
		t.Errorf("Chart.yaml lacks the line %s", want)
	}
}
