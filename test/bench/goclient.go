package main

import (
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// goClientTxnRow is the work of txnRow with etcd's Go client, which is what programs use. It takes more processor than the prepared requests of
// the other rows, which the servers lack.
func goClientTxnRow(clients int) func(*turn) sample {
	return func(t *turn) sample {
		clients := t.size.clients(clients)
		pool := make([]*clientv3.Client, min(clients, toolConns))
		for i := range pool {
			client, err := cluster.NewClient(t.s.cluster.Endpoints(i % len(t.s.cluster.Nodes))...)
			if err != nil {
				t.h.Fatalf("connect to %s: %v", t.s.name, err)
			}
			defer client.Close()
			pool[i] = client
		}
		return t.drive(clients, 0, func(c client) call {
			key, value, seen := fmt.Sprintf("u%07d", c.number), string(t.s.value), int64(0)
			change := func() error {
				answer, err := pool[c.number%len(pool)].Txn(t.ctx).
					If(clientv3.Compare(clientv3.ModRevision(key), "=", seen)).
					Then(clientv3.OpPut(key, value)).
					Else(clientv3.OpGet(key)).Commit()
				if err != nil {
					return err
				}
				if answer.Succeeded {
					seen = answer.Header.Revision
				} else if found := answer.Responses[0].GetResponseRange().Kvs; len(found) > 0 {
					seen = found[0].ModRevision // that of an earlier turn
				}
				return nil
			}
			return func(then func(error)) { go func() { then(change()) }() }
		})
	}
}
