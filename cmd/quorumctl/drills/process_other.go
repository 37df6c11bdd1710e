//go:build !unix

package drills

import (
	"errors"
	"os/exec"
)

func checkProcessGroups() error {
	return errors.New("--inject needs a Unix shell and process groups; use `quorumctl drill observe` instead")
}

func detach(*exec.Cmd)      {}
func groupRuns(int) bool    { return false }
func endGroup(int)          {}
func allowBackgroundInput() {}
func preventSuspension()    {}
