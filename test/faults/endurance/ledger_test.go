package endurance

import (
	"context"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// ledger records all puts below stored/.
type ledger struct {
	mu     sync.Mutex
	writes []write
}

func (l *ledger) put(ctx context.Context, c *clientv3.Client, key, value string) error {
	w := write{key: key, version: version{checksum: crc32.ChecksumIEEE([]byte(value))}, call: period{from: time.Now()}}
	l.mu.Lock()
	i := len(l.writes)
	l.writes = append(l.writes, w)
	l.mu.Unlock()

	response, err := c.Put(ctx, key, value)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes[i].revision, l.writes[i].call.to = response.Header.Revision, time.Now()
	return nil
}

func (l *ledger) all() []write {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.writes)
}

func readContents(ctx context.Context, c *clientv3.Client) (contents, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := c.Get(ctx, "stored/", clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	got := contents{}
	for _, kv := range response.Kvs {
		got[string(kv.Key)] = version{crc32.ChecksumIEEE(kv.Value), kv.ModRevision}
	}
	return got, nil
}
