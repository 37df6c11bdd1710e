// Command quorumctl is the client and operator of a QuorumKV cluster, and of any other server of the etcd v3 API. It
// takes etcdctl 3.7's commands, flags and environment variables and prints etcdctl's output byte for byte, so that
// scripts written for the one work with the other.
//
// Rules that hold for every command:
//   - Arguments are checked, and an output format that cannot show the answer is refused, before a request is sent.
//   - Standard output carries the answer only. Standard error carries `Error: <what>` in etcdctl's words on its first
//     line, and below it one `Hint: <what to do next>` line per thing that can be done.
//   - Exit codes are etcdctl's; see package exit.
//   - A flag wins over QUORUMCTL_<FLAG>, which wins over ETCDCTL_<FLAG>.
//
// This package has the tree of all commands (root.go) and the commands that concern the program itself, such as version.
// The other commands are in packages below, each in a file of its own name with its flags, its checks and its request:
//
//	kv          put, get, del, txn, compaction, watch, lease
//	cluster     endpoint, member, move-leader, alarm, defrag, compression, downgrade
//	diagnose    usage, doctor
//	top         top
//	auth        auth, user, role
//	locks       lock, elect
//	mirror      make-mirror
//	check       check perf, check datascale, check files
//	recovery    recover
//	snapshots   snapshot
//	backups     backup
//	cert        cert
//	drills      drill
//
// Under the name etcdutl the program has that tool's commands instead (etcdutl.go). The name etcdctl changes one thing: `snapshot restore`
// can restore one member of several.
//
// The commands are built from these packages:
//
//	program     streams, environment, signals, the flags that every command takes
//	connection  clients of a cluster, and why a request failed
//	datadir     the files of a member that does not run
//	location    buckets and encryption keys, for snapshot and backup (below internal)
//	output      the formats of --write-out
//	script      commands as people type them or keep them in files
//	exit        exit codes, and errors with advice
//
// A new command is a function that takes a [program.Run] and returns a cobra.Command. Add it to Commands of the package that it
// fits in, or make a package for it and add that to the sections in root.go. program/notyet.go lists the commands of etcdutl that
// quorumctl lacks.
package main

import (
	"os"

	"google.golang.org/grpc/experimental"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/wire/buffers"
)

// gRPC's own pool would clear 1 MiB for each message of a snapshot. It takes another one only before the program begins.
func init() { experimental.SetDefaultBufferPool(buffers.Pool) }

func main() {
	a := newApp(os.Stdin, os.Stdout, os.Stderr, os.Environ())
	a.Name = program.NameOf(os.Args[0])
	code := a.run(os.Args[1:])
	if a.EndedBy != nil {
		program.DieOf(a.EndedBy)
	}
	os.Exit(code)
}
