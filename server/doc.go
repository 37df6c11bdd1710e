// Package server runs a QuorumKV member: it opens the data directory, connects to the peers, and serves etcd's v3 API over gRPC and HTTP.
//
// # Embedding a member
//
// This package is meant for users. To run a member inside your own program, fill in a [Config] and call [Start]:
//
//	cfg := server.DefaultConfig()
//	cfg.DataDir = "/var/lib/app/kv"
//	member, err := server.Start(ctx, cfg, slog.Default())
//	if err != nil {
//		return err
//	}
//	defer member.Close()
//	if err := member.WaitReady(ctx); err != nil {
//		return err
//	}
//	client, err := member.NewClient(clientv3.Config{})
//
// [github.com/quorumkv/quorumkv/server/configfile] loads a Config from a file, and [github.com/quorumkv/quorumkv/server/servertest] starts
// members and clusters in tests. [Open] and [Server.Run] are the lower-level API that the quorumkv command uses. docs/embedding.md in the
// repository is the guide.
//
// # Implementation
//
// The package consists of wiring and services. open.go opens the components in order, and server.go runs and stops them. A service
// makes no decisions about data: it validates a request, passes it to the node (package raftnode), and converts the result to etcd's
// format. The services share one api value (api.go), and every call first passes interceptors.go. Larger parts are packages below
// internal: authz checks permissions, watchstream serves watches, health reports problems, and rpc has error statuses and the codec.
//
// To add a flag:
//
//  1. Add a field to [Config], with its default in [DefaultConfig] and its check in configcheck.go.
//  2. Add a line to the table in internal/cli/settings, from which the environment variable and the configuration key follow, and
//     name the flag in a group of the help (groups.go).
//  3. Read the field where it is needed. A service has it in api.cfg, and open.go configures the node and the transport.
//  4. Run make docs.
//
// Other additions go to these places:
//
//   - A gRPC method: the file of its service, and a row in rules.go. A KV method also needs a line in kvservice.go. A new service is
//     registered in grpc.go.
//   - An HTTP endpoint: http.go, and a row in rules.go.
//   - A metric: package metrics.
//   - A limit that rejects or disconnects clients: a guard in package guards, whose comment lists the steps.
//   - A limit on writes: member.Propose in node.go checks limits before the proposal, against this member's possibly stale view. An exact
//     limit belongs in storage/apply, and may depend only on replicated state.
//   - A field in a member's status: Account in transport/peerpb/peer.proto, followed by make generate. account.go fills it, package
//     clusterstatus copies it into internal/wire/uiapi, and cmd/quorumctl/top/picture.go reads it for quorumctl.
//   - A health finding about one member: a line in Checker.OwnProblems (package health), which Status and the web UI show. A finding of
//     `quorumctl doctor`, which may compare members, is a rule in package diagnosis.
//
// # Stopping
//
// A stop transfers leadership, closes the client ports, ends open-ended calls, and waits for the others (drain.go). The metrics port
// closes last.
package server
