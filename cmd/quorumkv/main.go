// Command quorumkv runs one member of a QuorumKV cluster (serve.go) or a whole local cluster of such members
// (cluster.go). Package internal/cli/settings loads its configuration.
//
// # Process
//
// The line "ready to serve client requests" is logged once the member answers clients. SIGINT and SIGTERM stop it in
// order. A failure, or each mistake in the configuration, is one line on stderr, which its remedy may follow. Exit status: 0 stopped as
// asked, 1 failed, 2 wrong configuration.
package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	// etcd's image has no entry point, so a container's command starts with "etcd". This image's entry point is quorumkv.
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") && filepath.Base(os.Args[1]) == etcdName {
		os.Args = os.Args[1:]
	}
	args := slices.Clone(os.Args[1:])
	hideSecrets(os.Args)
	os.Exit(run(args, os.Stdout, os.Stderr))
}

const etcdName = "etcd"

// namedEtcd reports whether the program was started under the name etcd, as etcd's installers start it.
func namedEtcd() bool { return filepath.Base(os.Args[0]) == etcdName }

// run executes a command line and returns the exit status.
func run(args []string, stdout, stderr io.Writer) int {
	root := newRoot()
	root.SetOut(stdout)
	root.SetErr(stderr)
	setArgs(root, args)
	err := root.Execute()
	if err == nil {
		return 0
	}
	sayLast(stderr, "quorumkv: "+strings.Join(lines(err), "\nquorumkv: "))
	if _, usage := errors.AsType[usageError](err); usage {
		return 2
	}
	return 1
}
