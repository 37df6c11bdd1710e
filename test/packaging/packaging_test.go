// Package packaging checks the systemd unit and the package versions without installing anything. test/machines runs the unit.
package packaging

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestUnitSettings(t *testing.T) {
	text, err := os.ReadFile("../../deploy/quorumkv.service")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(text), "\n")
	for setting, why := range map[string]string{
		"StartLimitIntervalSec=0": "systemd stops retrying after five failed starts",
		"LogsDirectory=quorumkv":  "an audit log below /var/log is not writable",
		"NoNewPrivileges=yes":     "the service can gain privileges",
		"PrivateTmp=yes":          "the service has no writable /tmp",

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

// TestVersions lists builds from the oldest to the newest.
func TestVersions(t *testing.T) {
	_, noDpkg := exec.LookPath("dpkg")
	previous := "0~"
	for _, c := range []struct{ described, want string }{
		{"0123456", "0.0.0-20270115080000.g0123456"},
		{"0123456-dirty", "0.0.0-20270115080000.g0123456.dirty"},
		{"v1.0.0-rc.1", "1.0.0-rc.1"},
		{"v1.0.0-rc.1-3-gabc1234", "1.0.0-rc.1+3.gabc1234"},
		{"v1.0.0-rc.2", "1.0.0-rc.2"},
		{"v1.0.0", "1.0.0"},
		{"v1.0.0-dirty", "1.0.0+0.dirty"},
		{"v1.0.0-5-gabc1234", "1.0.0+5.gabc1234"},
		{"v1.0.0-5-gabc1234-dirty", "1.0.0+5.gabc1234.dirty"},
		{"v1.0.0-10-g0123456", "1.0.0+10.g0123456"},
		{"1.0.1", "1.0.1"},
	} {
		out, err := exec.Command("../../deploy/package/version.sh", c.described, "1800000000").CombinedOutput()
		got := strings.TrimSpace(string(out))
		if err != nil || got != c.want {
			t.Errorf("%s: %q, %v; want %s", c.described, got, err, c.want)
		}
		packaged := strings.Replace(got, "-", "~", 1) // as nfpm writes a prerelease
		if noDpkg == nil && exec.Command("dpkg", "--compare-versions", previous, "lt", packaged).Run() != nil {
			t.Errorf("dpkg does not sort %s before %s", previous, packaged)
		}
		previous = packaged
	}
}
