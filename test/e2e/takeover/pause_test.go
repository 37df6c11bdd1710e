package takeover

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

var pauseDivisor = flag.Int("pause-divisor", 250, "divides the numbers of keys in TestPause; the published figures use 1")

// TestPause measures the time from killing all etcd members until a write succeeds through every QuorumKV member. It asserts no limit.
func TestPause(t *testing.T) {
	t.Parallel()
	for _, store := range []struct {
		name                     string
		keys, valueBytes, perTxn int
	}{{"million", 1_000_000, 100, 125}, {"2GB", 125_000, 16_000, 50}} {
		store.keys = store.keys / *pauseDivisor / store.perTxn * store.perTxn
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s/members=%d", store.name, nodes), func(t *testing.T) {
				s := startEtcd(t, shape{nodes: nodes}, fmt.Sprint("--quota-backend-bytes=", 8<<30), "--snapshot-count=100")
				c := s.connect("root", s.Leader())
				var writers errgroup.Group
				writers.SetLimit(2)
				for first := 0; first < store.keys; first += store.perTxn {
					writers.Go(func() error {
						random, value := rand.NewChaCha8([32]byte{byte(first), byte(first >> 8), byte(first >> 16)}), make([]byte, store.valueBytes)
						var puts []clientv3.Op
						for i := range store.perTxn {
							_, _ = random.Read(value) // it cannot fail
							puts = append(puts, clientv3.OpPut(fmt.Sprintf("/registry/objects/%09d", first+i), string(value)))
						}
						return errOf(c.Txn(t.Context()).Then(puts...).Commit())
					})
				}
				must(t, writers.Wait())
				for i := range s.Nodes {
					s.put(i, "before") // the member has then applied all keys
				}
				info, err := os.Stat(filepath.Join(s.Nodes[0].Dir, "member/snap/db"))
				must(t, err)

				begin := time.Now()
				s.KillAll()
				s.useQuorumKV()
				for _, n := range s.Nodes {
					n.Start()
				}
				var cpu time.Duration
				for i, n := range s.Nodes {
					n.AwaitLog("ready to serve client requests", 5*timeout) // otherwise the write fails
					s.put(i, "after")
					cpu += n.CPU()
				}
				t.Logf("pause: %.1f s, with %.1f s of CPU time on all members, for a database of %d MB",
					time.Since(begin).Seconds(), cpu.Seconds(), info.Size()/1e6)
				count, err := s.connect("root", 0).Get(deadline(t), "/registry/", clientv3.WithPrefix(), clientv3.WithCountOnly())
				if err != nil || count.Count != int64(store.keys) {
					t.Errorf("got %v, %v; want %d keys", count, err, store.keys)
				}
			})
		}
	}
}
