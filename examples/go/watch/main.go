// Watch prints all keys that begin with "greeting", and then every change of them.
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
	for {
		log.Printf("read all keys again: %v", follow(client, "greeting"))
		time.Sleep(time.Second)
	}
}

// follow outlives lost connections: the client goes on where it was. It returns when changes are missed, as they were compacted meanwhile,
// or when there is no leader.
func follow(client *clientv3.Client, prefix string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	answer, err := client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	for _, kv := range answer.Kvs {
		fmt.Printf("%s = %s\n", kv.Key, kv.Value)
	}

	// Without WithRequireLeader, a member that is cut off from the others would leave the watch in silence.
	ctx, cancel = context.WithCancel(clientv3.WithRequireLeader(context.Background()))
	defer cancel()
	for changes := range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(answer.Header.Revision+1)) {
		if err := changes.Err(); err != nil {
			return err
		}
		for _, event := range changes.Events {
			if event.Type == clientv3.EventTypeDelete {
				fmt.Printf("%s is deleted\n", event.Kv.Key)
			} else {
				fmt.Printf("%s = %s\n", event.Kv.Key, event.Kv.Value)
			}
		}
	}
	return ctx.Err()
}
