package server

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// Puts with ignore_value wait for the memory of the values that they store again, however many of them there are.
func TestPutsWithIgnoreValueWaitForMemory(t *testing.T) {
	const puts, admitted = 20, 4
	for _, size := range []int{4 << 10, 256 << 10} {
		for _, prevKV := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d bytes, prev_kv %t", size, prevKV), func(t *testing.T) {
				n := newSoloNode(t)
				n.fill(t, "kept", 1, size)
				put := &pb.PutRequest{Key: []byte("kept00000"), IgnoreValue: true, PrevKv: prevKV}
				each := storedCopies * keptValueBytes(n.View().KV, put)
				var proposed atomic.Int64
				applying := make(chan struct{})
				n.proposed = func([]byte) {
					proposed.Add(1)
					<-applying
				}
				cfg := testConfig()
				cfg.requestMemory = 2 * admitted * each
				e := serve(t, n, cfg)
				kv := pb.NewKVClient(e.dial(t))

				var clients sync.WaitGroup
				defer clients.Wait()
				defer close(applying)
				for range puts {
					clients.Go(func() {
						if _, err := kv.Put(testContext(t), put); err != nil {
							t.Error(err)
						}
					})
				}
				testkit.Eventually(t, "every put is proposed or waits", func() bool {
					return proposed.Load()+e.api.keptValues.Queued()/each == puts
				})
				if got := proposed.Load(); got != admitted {
					t.Errorf("%d puts were proposed at once, and the budget has memory for %d", got, admitted)
				}
			})
		}
	}
}
