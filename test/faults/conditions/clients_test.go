package conditions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// The steps of applications.

const (
	leaseTTL    = 10 * time.Second
	storePrefix = "store/"
)

// puts writes through each member, and reads the value back through the next one.
func (s *system) puts(ctx context.Context) error {
	return parallel(ctx, 20, 5, func(ctx context.Context, i int) error {
		key := fmt.Sprint("put/", i)
		if err := s.put(ctx, s.each[i%s.Members], key, key); err != nil {
			return err
		}
		r, err := s.get(ctx, (i+1)%s.Members, key)
		if err == nil && (len(r.Kvs) != 1 || string(r.Kvs[0].Value) != key) {
			return fmt.Errorf("get %s after its put: %v", key, r.Kvs)
		}
		return err
	})
}

// burst sends all its puts at once, and then deletes the keys.
func (s *system) burst(ctx context.Context) error {
	content := value(0, s.burstValueBytes)
	err := parallel(ctx, burstPuts, burstPuts, func(ctx context.Context, i int) error {
		return s.put(ctx, s.all, fmt.Sprint("burst/", i), content)
	})
	return cmp.Or(err, s.request(ctx, "delete the keys", func(ctx context.Context) error {
		_, err := s.all.Delete(ctx, "burst/", clientv3.WithPrefix())
		return err
	}))
}

// watches expects every put on a watch through each member, in the order of the revisions.
func (s *system) watches(ctx context.Context) error {
	const count = 30
	before, err := s.get(ctx, 0, "watch/")
	if err != nil {
		return err
	}
	var channels []clientv3.WatchChan
	for _, client := range s.each {
		channels = append(channels, client.Watch(ctx, "watch/", clientv3.WithPrefix(), clientv3.WithRev(before.Header.Revision+1)))
	}
	err = parallel(ctx, count, 10, func(ctx context.Context, i int) error { return s.put(ctx, s.all, fmt.Sprint("watch/", i), "") })
	if err != nil {
		return err
	}
	for i, channel := range channels {
		seen, last := map[string]bool{}, before.Header.Revision
		for len(seen) < count {
			response, open := <-channel
			if !open || response.Err() != nil {
				return fmt.Errorf("the watch on %s ended after %d of %d keys: %v", s.name(i), len(seen), count, cmp.Or(response.Err(), ctx.Err()))
			}
			for _, event := range response.Events {
				if event.Kv.ModRevision <= last {
					return fmt.Errorf("the watch on %s delivered revision %d after %d", s.name(i), event.Kv.ModRevision, last)
				}
				seen[string(event.Kv.Key)], last = true, event.Kv.ModRevision
			}
		}
	}
	return nil
}

// leases keeps a lease alive through each member for twice its TTL, and expects an abandoned lease to expire.
func (s *system) leases(ctx context.Context) error {
	if _, err := s.putLeased(ctx, s.all, "lease/abandoned", leaseTTL); err != nil {
		return err
	}
	err := parallel(ctx, s.Members, s.Members, func(ctx context.Context, i int) error {
		return s.withLease(ctx, s.each[i], "lease/"+s.name(i), leaseTTL, func() error { return testbed.Sleep(ctx, 2*leaseTTL) })
	})
	if err != nil {
		return err
	}
	return s.await(ctx, "wait for the abandoned lease to expire", func(ctx context.Context) error {
		r, err := s.all.Get(ctx, "lease/abandoned")
		if err == nil && r.Count > 0 {
			return errors.New("its key still exists")
		}
		return err
	})
}

func (s *system) putLeased(ctx context.Context, client *clientv3.Client, key string, ttl time.Duration) (id clientv3.LeaseID, err error) {
	if id, err = s.grant(ctx, client, ttl); err != nil {
		return 0, err
	}
	return id, s.put(ctx, client, key, "", clientv3.WithLease(id))
}

func (s *system) grant(ctx context.Context, client *clientv3.Client, ttl time.Duration) (id clientv3.LeaseID, err error) {
	err = s.request(ctx, "grant a lease", func(ctx context.Context) error {
		lease, err := client.Grant(ctx, int64(ttl.Seconds()))
		if err == nil {
			id = lease.ID
		}
		return err
	})
	return id, err
}

// withLease keeps a key on a lease while f runs. It fails if the client gives up the lease, or if the key is gone afterwards.
func (s *system) withLease(ctx context.Context, client *clientv3.Client, key string, ttl time.Duration, f func() error) error {
	id, err := s.putLeased(ctx, client, key, ttl)
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(id), concurrency.WithContext(ctx))
	if err != nil {
		return err
	}
	defer session.Orphan()
	if err := f(); err != nil {
		return err
	}
	select {
	case <-session.Done():
		return fmt.Errorf("the client has lost the lease of %s, with a TTL of %v, although it sent keep-alives", key, ttl)
	default:
	}
	r, err := s.get(ctx, 0, key)
	if err == nil && r.Count == 0 {
		return fmt.Errorf("the lease of %s, with a TTL of %v, has expired although the client sent keep-alives", key, ttl)
	}
	return err
}

// locks lets three clients compete for one lock. Each writes a key while it holds the lock.
func (s *system) locks(ctx context.Context) error {
	var holders atomic.Int32
	return parallel(ctx, 3, 3, func(ctx context.Context, i int) error {
		client := s.each[i%s.Members]
		id, err := s.grant(ctx, client, leaseTTL)
		if err != nil {
			return err
		}
		session, err := concurrency.NewSession(client, concurrency.WithLease(id), concurrency.WithContext(ctx))
		if err != nil {
			return err
		}
		defer session.Orphan()
		mutex := concurrency.NewMutex(session, "lock")
		if err := s.request(ctx, "lock", func(context.Context) error { return mutex.Lock(ctx) }); err != nil {
			return err
		}
		if holders.Add(1) > 1 {
			return errors.New("two clients hold the lock")
		}
		if err := s.put(ctx, client, "locked", fmt.Sprint(i)); err != nil {
			return err
		}
		holders.Add(-1)
		return s.request(ctx, "unlock", mutex.Unlock)
	})
}

func storeKey(i int) string { return fmt.Sprintf("%s%05d", storePrefix, i) }

// fill writes the store that the later steps list, copy and verify.
func (s *system) fill(ctx context.Context) error {
	return parallel(ctx, s.keys, s.writers, func(ctx context.Context, i int) error {
		return s.put(ctx, s.all, storeKey(i), value(i, s.valueBytes))
	})
}

// lists reads the keys of the store through each member, and its values through one.
func (s *system) lists(ctx context.Context) error {
	for i := range s.each {
		r, err := s.get(ctx, i, storePrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return err
		}
		if len(r.Kvs) != s.keys {
			return fmt.Errorf("%s lists %d keys, want %d", s.name(i), len(r.Kvs), s.keys)
		}
	}
	return s.verifyStore(ctx, 0)
}

// verifyStore reads the store in pages through one member, and compares the values. Of a large store it reads only the end.
func (s *system) verifyStore(ctx context.Context, member int) error {
	for i := max(0, s.keys-300); i < s.keys; {
		r, err := s.get(ctx, member, storeKey(i), clientv3.WithRange(clientv3.GetPrefixRangeEnd(storePrefix)), clientv3.WithLimit(100))
		if err != nil {
			return err
		}
		if len(r.Kvs) == 0 {
			return fmt.Errorf("%s has %d keys, want %d", s.name(member), i, s.keys)
		}
		for _, kv := range r.Kvs {
			if string(kv.Key) != storeKey(i) || string(kv.Value) != value(i, s.valueBytes) {
				return fmt.Errorf("%s lacks %s or has a wrong value for it", s.name(member), storeKey(i))
			}
			i++
		}
	}
	return nil
}
