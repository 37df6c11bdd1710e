package servertest_test

import (
	"context"
	"fmt"
	"log"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/server/servertest"
)

func ExampleStart() {
	t := new(fakeT) // in a test, use its *testing.T
	defer t.finish()
	ctx := context.Background()

	client := servertest.Start(t).Client()
	if _, err := client.Put(ctx, "greeting", "hello"); err != nil {
		log.Fatal(err)
	}
	got, err := client.Get(ctx, "greeting")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", got.Kvs[0].Value)
	// Output: hello
}

// A write survives the loss of the leader.
func ExampleStartCluster() {
	t := new(fakeT) // in a test, use its *testing.T
	defer t.finish()
	ctx := context.Background()

	cluster := servertest.StartCluster(t, 3)
	if _, err := cluster.Client().Put(ctx, "owner", "alice"); err != nil {
		log.Fatal(err)
	}

	old := cluster.Leader()
	old.Stop()
	fmt.Println("new leader:", cluster.Leader() != old)

	got, err := cluster.Client().Get(ctx, "owner")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("owner: %s\n", got.Kvs[0].Value)
	// Output:
	// new leader: true
	// owner: alice
}

// A member that is cut off serves stale serializable reads, but no linearizable reads.
func ExampleCluster_Partition() {
	t := new(fakeT) // in a test, use its *testing.T
	defer t.finish()
	ctx := context.Background()

	cluster := servertest.StartCluster(t, 3)
	isolated := cluster.Leader()
	cluster.Partition(isolated)
	if _, err := cluster.Leader().Client().Put(ctx, "owner", "bob"); err != nil {
		log.Fatal(err)
	}

	stale, err := isolated.Client().Get(ctx, "owner", clientv3.WithSerializable())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("keys in a serializable read:", stale.Count)

	brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	_, err = isolated.Client().Get(brief, "owner")
	fmt.Println("a linearizable read fails:", err != nil)

	cluster.Heal()
	cluster.Leader() // waits until all three follow one leader
	healed, err := isolated.Client().Get(ctx, "owner")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("after healing: %s\n", healed.Kvs[0].Value)
	// Output:
	// keys in a serializable read: 0
	// a linearizable read fails: true
	// after healing: bob
}
