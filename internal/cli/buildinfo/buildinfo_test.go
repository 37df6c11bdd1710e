package buildinfo

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersion(t *testing.T) {
	if got := Version("1.2.3"); got != "1.2.3" {
		t.Errorf("with a version from the linker: got %s, want 1.2.3", got)
	}
	if got, _, _ := strings.Cut(Version(""), "+"); got != Release {
		t.Errorf("without a version from the linker: got %s, want %s", got, Release)
	}
}

func TestCommitSuffix(t *testing.T) {
	commit := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"}
	for want, settings := range map[string][]debug.BuildSetting{
		"":                 {{Key: "GOOS", Value: "linux"}, {Key: "vcs.modified", Value: "true"}},
		"+g01234567":       {commit, {Key: "vcs.modified", Value: "false"}},
		"+g01234567.dirty": {commit, {Key: "vcs.modified", Value: "true"}},
	} {
		if got := commitSuffix(settings); got != want {
			t.Errorf("%v: got %q, want %q", settings, got, want)
		}
	}
}
