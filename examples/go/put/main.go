// Put puts a key and gets it back.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func main() {
	client, err := clientv3.New(clientv3.Config{
		// Name all members, so that others are asked when one is down.
		Endpoints: strings.Split(cmp.Or(os.Getenv("ETCDCTL_ENDPOINTS"), "127.0.0.1:2379"), ","),
		// Without keep-alive pings, the client keeps using a member whose host has vanished or frozen.
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 2 * time.Second,
	})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	if _, err := client.Put(ctx, "greeting", "hello"); err != nil {
		log.Fatal(err)
	}
	answer, err := client.Get(ctx, "greeting")
	if err != nil {
		log.Fatal(err)
	}
	for _, kv := range answer.Kvs {
		fmt.Printf("%s = %s\n", kv.Key, kv.Value)
	}
}
