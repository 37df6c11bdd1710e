// Lock writes a report that only one process at a time may write. Start it twice.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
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
	if err := report(client); err != nil {
		log.Fatal(err)
	}
	fmt.Println("unlocked")
}

func report(client *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	lease, err := client.Grant(ctx, 10) // when this process dies, the lock is free after 10 seconds
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID)) // renews the lease
	if err != nil {
		return err
	}
	defer session.Close() // unlocks as well

	lock := concurrency.NewMutex(session, "locks/report")
	fmt.Println("waiting for the lock")
	err = lock.Lock(session.Ctx())
	for errors.Is(err, rpctypes.ErrCompacted) { // the wait is a watch, which may be unable to resume after a reconnection
		err = lock.Lock(session.Ctx())
	}
	if err != nil {
		return err
	}
	fmt.Println("locked")
	for page := 1; page <= 3; page++ {
		time.Sleep(time.Second) // the work
		// Another process has the lock if this one stood still for too long. Then nothing is written.
		write := clientv3.OpPut("report", strconv.Itoa(page))
		answer, err := client.Txn(session.Ctx()).If(lock.IsOwner()).Then(write).Commit()
		if session.Ctx().Err() != nil || err == nil && !answer.Succeeded {
			return errors.New("the lock was lost")
		}
		if err != nil {
			return err
		}
		fmt.Println("wrote page", page)
	}
	return nil
}
