// Command client makes one call with a default clientv3, and prints what an application would see.
//
//	client put|txn|watch|watch-now|keep-alive ENDPOINT...
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func main() {
	ctx, call, endpoints := context.Background(), os.Args[1], os.Args[2:]
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	// The balancer uses only established connections, so wait until every server has responded.
	for seen := map[uint64]bool{}; len(seen) < len(endpoints); {
		r, err := client.Get(ctx, "key")
		if err != nil {
			log.Fatal(err)
		}
		seen[r.Header.MemberId] = true
	}
	switch call {
	case "put":
		_, err = client.Put(ctx, "key", "value")
	case "txn":
		_, err = client.Txn(ctx).Then(clientv3.OpPut("key", "value")).Commit()
	case "watch", "watch-now":
		start := map[string]int64{"watch": 1, "watch-now": 0}[call]
		responses := client.Watch(ctx, "key", clientv3.WithRev(start))
		for i := 0; i < 2 && err == nil; i++ {
			r := <-responses
			for _, e := range r.Events {
				fmt.Println("revision", e.Kv.ModRevision)
			}
			err = r.Err()
		}
	case "keep-alive":
		var responses <-chan *clientv3.LeaseKeepAliveResponse
		responses, err = client.KeepAlive(ctx, 1)
		for i := 0; i < 2 && <-responses != nil; i++ {
			fmt.Println("renewed")
		}
	default:
		log.Fatalf("unknown call %q", call)
	}
	if err != nil {
		fmt.Println(err)
	}
}
