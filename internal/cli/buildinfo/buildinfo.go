// Package buildinfo says which version of the project a program is.
package buildinfo

import "runtime/debug"

// Version is released, the version that the build of a release sets, or else what the Go toolchain noted: after go install
// the module's version, in a checkout the commit.
func Version(released string) string {
	if released != "" {
		return released
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "(devel)"
}
