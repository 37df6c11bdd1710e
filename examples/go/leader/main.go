// Leader has one process lead, however many run. Start it twice.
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
	"go.etcd.io/etcd/client/v3/concurrency"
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
		if err := lead(client, fmt.Sprint("process ", os.Getpid())); err != nil {
			fmt.Println("cannot lead:", err)
			time.Sleep(time.Second)
		}
	}
}

// lead waits until this process is elected, and returns when it leads no longer.
func lead(client *clientv3.Client, name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	lease, err := client.Grant(ctx, 10) // when the leader dies, another one leads after 10 seconds
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID)) // renews the lease
	if err != nil {
		return err
	}
	defer session.Close()

	election := concurrency.NewElection(session, "scheduler")
	fmt.Println("standing for election")
	if err := election.Campaign(session.Ctx(), name); err != nil {
		return err
	}
	// The lease may have ended while the process waited. Campaign does not notice, but Proclaim does.
	if err := election.Proclaim(session.Ctx(), name); err != nil {
		return err
	}
	fmt.Println("this process leads")
	for {
		select {
		case <-time.After(time.Second): // the work of a leader: session.Ctx() ends it with the lease
		case <-session.Done():
			fmt.Println("no longer the leader")
			return nil
		}
	}
}
