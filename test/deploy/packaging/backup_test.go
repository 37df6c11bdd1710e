package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unitSettings returns the values of each setting in a unit of deploy.
func unitSettings(t *testing.T, unit string) map[string][]string {
	t.Helper()
	text, err := os.ReadFile("../../../deploy/" + unit)
	if err != nil {
		t.Fatal(err)
	}
	settings := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		if name, value, found := strings.Cut(strings.TrimSpace(line), "="); found && !strings.HasPrefix(name, "#") {
			settings[name] = append(settings[name], value)
		}
	}
	return settings
}

// TestBackupDestinations runs the command of each backup unit with echo in place of quorumctl. A shell stands in for systemd.
func TestBackupDestinations(t *testing.T) {
	unescape := strings.NewReplacer("$$", "$", "%%", "%", "/usr/local/bin/quorumctl", "echo")
	for _, c := range []struct{ unit, env, want string }{
		{"quorumkv-backup.service", "", `backup run --to /var/lib/quorumkv-backup`},
		{"quorumkv-backup.service", "SNAPSHOT_TO=s3://b/p", `backup run --to /var/lib/quorumkv-backup`},
		{"quorumkv-backup.service", "BACKUP_TO=s3://b/p", `backup run --to s3://b/p`},
		{"quorumkv-snapshot.service", "", `snapshot save /var/lib/quorumkv-snapshots --keep-last 24`},
		{"quorumkv-snapshot.service", "BACKUP_TO=s3://b/p SNAPSHOT_TO=", `snapshot save /var/lib/quorumkv-snapshots --keep-last 24`},
		{"quorumkv-snapshot.service", "SNAPSHOT_TO=s3://b/p", `snapshot save s3://b/p --keep-last 24`},
		{"quorumkv-snapshot.service", "SNAPSHOT_TO=s3://b/p/", `snapshot save s3://b/p/ --keep-last 24`},
	} {
		settings := unitSettings(t, c.unit)
		cmd := exec.CommandContext(t.Context(), "sh", "-c", unescape.Replace(settings["ExecStart"][0]))
		// EnvironmentFile takes precedence over Environment.
		cmd.Env = slices.Concat([]string{"PATH=" + os.Getenv("PATH")}, settings["Environment"], strings.Fields(c.env))
		out, err := cmd.CombinedOutput()
		if err != nil || !regexp.MustCompile("^"+c.want+"\n$").Match(out) {
			t.Errorf("%s with %q: got %q, %v; want %s", c.unit, c.env, out, err, c.want)
		}
	}
}

// TestBackupTempDirectories: ProtectSystem=strict makes /tmp read-only. The units must not share a directory, because each empties its own.
func TestBackupTempDirectories(t *testing.T) {
	for unit, name := range map[string]string{"quorumkv-backup.service": "quorumkv-backup", "quorumkv-snapshot.service": "quorumkv-snapshots"} {
		settings := unitSettings(t, unit)
		for setting, want := range map[string]string{
			"CacheDirectory":     name,
			"CacheDirectoryMode": "0700",
			"Environment":        "TMPDIR=/var/cache/" + name,
			"ExecStopPost":       "-find /var/cache/" + name + " -mindepth 1 -delete",
		} {
			if !slices.Contains(settings[setting], want) {
				t.Errorf("%s lacks %s=%s", unit, setting, want)
			}
		}
	}
}

func TestPackageHasAllUnits(t *testing.T) {
	contents, err := os.ReadFile("../../../deploy/package/nfpm.yaml")
	units, _ := filepath.Glob("../../../deploy/quorumkv*.*")
	if err != nil || len(units) == 0 {
		t.Fatalf("units %v, %v", units, err)
	}
	for _, unit := range units {
		if !strings.Contains(string(contents), "dst: /usr/lib/systemd/system/"+filepath.Base(unit)+",") {
			t.Errorf("the package lacks %s", unit)
		}
	}
}

func TestBackupUnitAlwaysRestarts(t *testing.T) {
	settings := unitSettings(t, "quorumkv-backup.service")
	if restart, except := settings["Restart"], settings["RestartPreventExitStatus"]; !slices.Equal(restart, []string{"always"}) || except != nil {
		t.Errorf("the backup can stay down: Restart=%v, except after %v", restart, except)
	}
}
