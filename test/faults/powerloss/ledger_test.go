package powerloss

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/time/rate"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// ledger remembers the acknowledged writes.
type ledger struct {
	keys atomic.Int64
	mu   sync.Mutex
	acks []ack
}

type ack struct {
	at       time.Time
	key      string
	revision int64
}

// valueOf returns up to 5 KB of incompressible bytes, so that writes span sectors and blocks.
func valueOf(key string) string {
	seed := sha256.Sum256([]byte(key))
	value := make([]byte, 20+int(seed[0])*int(seed[0])/12)
	rand.NewChaCha8(seed).Read(value)
	return string(value)
}

// write puts a new key.
func (l *ledger) write(ctx context.Context, client *clientv3.Client) error {
	key := fmt.Sprint("key/", l.keys.Add(1))
	response, err := client.Put(ctx, key, valueOf(key))
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.acks = append(l.acks, ack{time.Now(), key, response.Header.Revision})
	}
	return err
}

// verify checks the value and revision of every write that was acknowledged before the cut, and that a new write succeeds.
func (l *ledger) verify(client *clientv3.Client, cut time.Time) error {
	var response *clientv3.TxnResponse
	err := retry(func(ctx context.Context) (err error) {
		response, err = client.Txn(ctx).Then(clientv3.OpGet("key/", clientv3.WithPrefix()), clientv3.OpPut("probe", "")).Commit()
		return err
	})
	if err != nil {
		return err
	}
	revisions := map[string]int64{}
	for _, kv := range response.Responses[0].GetResponseRange().Kvs {
		if string(kv.Value) != valueOf(string(kv.Key)) {
			return fmt.Errorf("%s has a value that was never written", kv.Key)
		}
		revisions[string(kv.Key)] = kv.ModRevision
	}
	var lost []ack
	for _, a := range l.acks {
		if a.at.Before(cut) && revisions[a.key] != a.revision {
			lost = append(lost, a)
		}
	}
	if len(lost) > 0 {
		return fmt.Errorf("%d acknowledged writes are lost, starting with %s at revision %d", len(lost), lost[0].key, lost[0].revision)
	}
	return nil
}

// retry repeats a request until it succeeds, because a busy machine causes elections and timeouts.
func retry(request func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Timeout)
	defer cancel()
	for pace := rate.NewLimiter(20, 1); pace.Wait(ctx) == nil; {
		if err = request(ctx); err == nil {
			break
		}
	}
	return err
}

// put writes new keys through the first member.
func (r *rig) put(count int) { r.putTo(r.Client(0), count) }

func (r *rig) putTo(client *clientv3.Client, count int) {
	for range count {
		testkit.Must(r.t, retry(func(ctx context.Context) error { return r.write(ctx, client) }))
	}
}

// pad grows the WAL but not the state, with a value in the branch that a transaction does not take.
func (r *rig) pad(bytes int) {
	value := make([]byte, bytes)
	rand.NewChaCha8([32]byte{byte(r.rng.Uint32())}).Read(value)
	testkit.Must(r.t, retry(func(ctx context.Context) error {
		_, err := r.Client(0).Txn(ctx).Then(clientv3.OpPut("pad", "")).Else(clientv3.OpPut("pad", string(value))).Commit()
		return err
	}))
}

// underLoad runs f while two writers put up to 40 keys a second, and 2,000 in all.
func (r *rig) underLoad(f func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer cancel()
	client := r.Client()
	for range 2 {
		writers.Go(func() {
			pace := rate.NewLimiter(20, 1)
			for i := 0; i < 1000 && pace.Wait(ctx) == nil; i++ {
				r.write(ctx, client) // a failed write may or may not take effect
			}
		})
	}
	f()
}

// awaitWrites waits until the load has begun that many more writes.
func (r *rig) awaitWrites(count int64) {
	want := r.keys.Load() + count
	testkit.Eventually(r.t, "the load makes progress", func() bool { return r.keys.Load() >= want })
}
