// Package buildinfo defines the version of QuorumKV.
package buildinfo

import "runtime/debug"

// Release is the version of QuorumKV. deploy/package/version.sh reads it from this line. See docs/releasing.md for how to change it.
const Release = "0.1.0"

// Version returns the version that a program reports. linked is the value set with -ldflags "-X main.version=...", and takes precedence.
// Without it, the version is Release, followed by the commit if the program was built in a git checkout: 0.1.0+g5e732ae5.
func Version(linked string) string {
	if linked != "" {
		return linked
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		return Release + commitSuffix(info.Settings)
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
