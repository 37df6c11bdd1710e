package server_test

import (
	"context"
	"fmt"
	"log"
	"net/url"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/server"
)

func ExampleStart() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	cfg := server.DefaultConfig()
	cfg.DataDir, cfg.DiskBallastBytes = dir, -1 // temporary data needs no reserved disk space
	cfg.ListenClientURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.ListenPeerURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}

	member, err := server.Start(ctx, cfg, nil) // or a *slog.Logger
	if err != nil {
		log.Fatal(err)
	}
	defer member.Close()
	if err := member.WaitReady(ctx); err != nil {
		log.Fatal(err)
	}

	client, err := member.NewClient(clientv3.Config{})
	if err != nil {
		log.Fatal(err)
	}
	put, err := client.Put(ctx, "greeting", "hello")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("revision:", put.Header.Revision)
	fmt.Println("leader:", member.Leader() == member.ID())
	// Output:
	// revision: 2
	// leader: true
}
