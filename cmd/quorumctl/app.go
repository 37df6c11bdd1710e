package main

import (
	"io"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/check"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/drills"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// app is quorumctl in one run.
type app struct {
	*program.Run
	drills drills.Engine
	loads  check.Loads // of `check perf` and `check datascale`
}

func newApp(stdin io.Reader, stdout, stderr io.Writer, environ []string) *app {
	return &app{program.New(stdin, stdout, stderr, environ, buildVersion()), drills.NewEngine(), check.EtcdctlLoads()}
}

// run executes one command line and returns the process's exit code.
func (a *app) run(args []string) int {
	if a.Name == program.Etcdutl {
		return a.Execute(a.newEtcdutlRoot(), args)
	}
	return a.Execute(a.newRoot(), args)
}
