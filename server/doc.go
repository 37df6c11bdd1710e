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
// The package owns the listeners and every goroutine outside the Raft loop and its lanes. It makes no decisions about data: a handler
// validates a request, passes it to the node (package raftnode), and converts the result to etcd's response format.
package server
