package joining

import (
	"os/exec"
	"strings"
	"testing"
)

func TestAddCommandSurvivesAShell(t *testing.T) {
	const name, url = `it's $(echo x) *`, "http://[::1]:2380"
	command := strings.Trim(addCommand(name, []string{url, url}), "`")
	got, err := exec.Command("sh", "-c", `quorumctl() { printf '%s|' "$@"; }; `+command).Output()
	if want := "--user|root|member|add|" + name + "|--peer-urls=" + url + "," + url + "|"; err != nil || string(got) != want {
		t.Errorf("%s runs with %s: %v", command, got, err)
	}
	if command := addCommand("a\x1b[2Jb", []string{url}); strings.Contains(command, "\x1b") {
		t.Errorf("a control character is printed raw: %q", command)
	}
}
