// Package buildinfo defines the version of QuorumKV.
package buildinfo

import (
	"cmp"
	"regexp"
	"runtime/debug"
)

// Release is the version of QuorumKV. deploy/package/version.sh reads it from this line. See docs/releasing.md for how to change it.
const Release = "0.5.0"

// Version returns the version that a program reports. linked is the value set with -ldflags "-X main.version=...", and takes precedence.
// Without it, the version is Release, followed by the commit if the toolchain has recorded one: 0.5.0+g5e732ae5.
func Version(linked string) string {
	if linked != "" {
		return linked
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		return Release + cmp.Or(commitSuffix(info.Settings), moduleSuffix(info.Main.Version))
	}
	return Release
}

// commitSuffix returns the build metadata of a semantic version, or "" if the toolchain recorded no commit.
func commitSuffix(settings []debug.BuildSetting) string {
	var commit, dirty string
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			commit = "+g" + s.Value[:min(8, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = ".dirty"
		}
	}
	if commit == "" {
		return ""
	}
	return commit + dirty
}

// pseudoVersion matches the end of the module version that `go install` gives to an untagged commit.
var pseudoVersion = regexp.MustCompile(`[-.][0-9]{14}-([0-9a-f]{8})[0-9a-f]{4}$`)

// moduleSuffix is like commitSuffix, for a program that was built from a downloaded module.
func moduleSuffix(version string) string {
	if match := pseudoVersion.FindStringSubmatch(version); match != nil {
		return "+g" + match[1]
	}
	return ""
}
