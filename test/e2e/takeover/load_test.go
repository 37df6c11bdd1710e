package takeover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/test/internal/workload"
)

const (
	writers = 8
	// maxOperations bounds the load of one writer.
	maxOperations = 5000
	leaseTTL      = 3600
	missingLease  = 1234
)

// stored records an acknowledged put of a key, whose value is the key.
func stored(key string, revision int64, lease clientv3.LeaseID) history.Op {
	return history.Op{Kind: history.Put, Key: key, Value: key, Lease: int64(lease), Revision: revision, Outcome: history.OK}
}

// absent records a put that must have left no key.
func absent(key string) history.Op {
	return history.Op{Kind: history.Put, Key: key, Value: key, Outcome: history.Refused, Error: "not executed, or deleted later"}
}

// load writes unique keys, and records what etcd acknowledged or rejected. A request without a response leaves no record.
type load struct {
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu       sync.Mutex
	changed  *sync.Cond
	running  int
	keys     map[string]history.Op
	leases   map[int64]bool // whether each lease exists
	rejected int
	revision int64 // the highest that was acknowledged
}

func startLoad(s *site, seed uint64) *load {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	l := &load{cancel: cancel, running: writers, keys: map[string]history.Op{}, leases: map[int64]bool{}}
	l.changed = sync.NewCond(&l.mu)
	s.t.Cleanup(l.stop)
	for w := range writers {
		c, random := s.connect("app", w%s.nodes), rand.New(rand.NewPCG(seed, uint64(w)))
		l.done.Go(func() {
			for n := 0; n < maxOperations && ctx.Err() == nil; n++ {
				l.operate(ctx, c, fmt.Sprintf("/app/%d/%d", w, n), random.IntN(100))
			}
			l.record(0, func() { l.running-- })
		})
	}
	return l
}

func (l *load) stop() {
	l.cancel()
	l.done.Wait()
}

func (l *load) record(revision int64, change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	l.revision = max(l.revision, revision)
	l.changed.Broadcast()
}

// await waits for so many further revisions, and returns the last one.
func (l *load) await(revisions int64) (int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for goal := l.revision + revisions; l.revision < goal; l.changed.Wait() {
		if l.running == 0 {
			return 0, fmt.Errorf("the writers have ended at revision %d, before %d", l.revision, goal)
		}
	}
	return l.revision, nil
}

// operate makes one kind of request, which percent selects.
func (l *load) operate(ctx context.Context, c *clientv3.Client, key string, percent int) {
	other := key + "/other"
	switch {
	case percent < 50:
		l.put(ctx, c, key, 0)
	case percent < 60:
		if !l.put(ctx, c, key, 0) {
			return
		}
		l.record(0, func() { delete(l.keys, key) })
		if resp, err := c.Delete(ctx, key); err == nil {
			l.record(resp.Header.Revision, func() { l.keys[key] = absent(key) })
		}
	case percent < 80: // the key does not exist, so the compare holds for version 0 and fails for version 1
		version := percent % 2
		compare := clientv3.Compare(clientv3.Version(key), "=", version)
		resp, err := c.Txn(ctx).If(compare).Then(clientv3.OpPut(key, key)).Else(clientv3.OpPut(other, other)).Commit()
		if err != nil {
			return
		}
		if !resp.Succeeded {
			key, other = other, key
		}
		l.record(resp.Header.Revision, func() { l.keys[key], l.keys[other] = stored(key, resp.Header.Revision, 0), absent(other) })
	case percent < 90:
		second := clientv3.OpPut(other, other, clientv3.WithLease(missingLease))
		if percent%2 == 0 {
			second = clientv3.OpPut(other, "", clientv3.WithIgnoreValue())
		}
		_, err := c.Txn(ctx).Then(clientv3.OpPut(key, key), second).Commit()
		if errors.Is(err, rpctypes.ErrLeaseNotFound) || errors.Is(err, rpctypes.ErrKeyNotFound) {
			l.record(0, func() { l.keys[key], l.keys[other], l.rejected = absent(key), absent(other), l.rejected+1 })
		}
	default: // revocations are rare, because etcd commits its database after each
		l.lease(ctx, c, key, percent == 99)
	}
}

func (l *load) put(ctx context.Context, c *clientv3.Client, key string, lease clientv3.LeaseID) bool {
	resp, err := c.Put(ctx, key, key, clientv3.WithLease(lease))
	if err == nil {
		l.record(resp.Header.Revision, func() { l.keys[key] = stored(key, resp.Header.Revision, lease) })
	}
	return err == nil
}

func (l *load) lease(ctx context.Context, c *clientv3.Client, key string, revoke bool) {
	grant, err := c.Grant(ctx, leaseTTL)
	if err != nil {
		return
	}
	id := int64(grant.ID)
	l.record(0, func() { l.leases[id] = true })
	if !l.put(ctx, c, key, grant.ID) || !revoke {
		return
	}
	l.record(0, func() { delete(l.leases, id); delete(l.keys, key) })
	if resp, err := c.Revoke(ctx, grant.ID); err == nil {
		l.record(resp.Header.Revision, func() { l.leases[id], l.keys[key] = false, absent(key) })
	}
}

// verify compares a member with the records of a stopped load.
func (l *load) verify(s *site, node int) {
	s.t.Helper()
	t, ctx, c := s.t, deadline(s.t), s.connect("app", node)
	resp, err := c.Get(ctx, "/app/", clientv3.WithPrefix())
	must(t, err)
	certain := slices.DeleteFunc(resp.Kvs, func(kv *mvccpb.KeyValue) bool { return l.keys[string(kv.Key)].Key == "" })
	if violations := workload.CheckWriteOnce(slices.Collect(maps.Values(l.keys)), nil, certain); len(violations) > 0 {
		t.Fatalf("%s: %s", s.Nodes[node].Name, violations)
	}
	for id, exists := range l.leases {
		lease, err := c.TimeToLive(ctx, clientv3.LeaseID(id))
		must(t, err)
		if exists != (lease.TTL > 0) || exists && lease.GrantedTTL != leaseTTL {
			t.Fatalf("%s: lease %x has %d of %d s left; it should exist: %t", s.Nodes[node].Name, id, lease.TTL, lease.GrantedTTL, exists)
		}
	}
}
