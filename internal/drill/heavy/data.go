package heavy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// txnPuts keeps a transaction within the default limits of a server, also with values of objectSize.
	txnPuts = 128
	writers = 4
	// removeKeys is the number of keys that one request of the cleanup deletes, so that the cleanup is no heavy client itself.
	removeKeys = 5000
	// attemptTimeout and maxAttempts bound each request that prepares or removes a data set.
	attemptTimeout = 10 * time.Second
	maxAttempts    = 6
	// leaseTTL, in seconds, outlasts any workload.
	leaseTTL = 3600
	// revisionBytes is an upper estimate of what a key's revision takes in the store besides its value.
	revisionBytes = 160
)

// dataSet is what a workload needs in the store: puts that cycle through a number of keys, followed by a put of the marker key.
type dataSet struct {
	keys, puts, valueSize int
	leased                bool
}

// Bytes estimates how much the workload adds to the store. Deleted keys take that space until the store is compacted.
func (w Workload) Bytes() int64 {
	return int64(w.data.puts)*int64(w.data.valueSize+revisionBytes) + int64(w.data.keys)*revisionBytes
}

func (c *Client) key(i int) []byte { return fmt.Appendf(nil, "%s%08d", c.prefix, i) }
func (c *Client) marker() []byte   { return []byte(c.prefix + "marker") }

func (c *Client) fill(ctx context.Context) error {
	data, kv := c.workload.data, pb.NewKVClient(c.conn())
	err := retry(ctx, func(ctx context.Context) error {
		r, err := kv.Range(ctx, &pb.RangeRequest{Key: c.marker()})
		c.firstRevision = r.GetHeader().GetRevision() + 1
		return err
	})
	if err == nil && data.leased {
		err = retry(ctx, func(ctx context.Context) error {
			r, err := pb.NewLeaseClient(c.conn()).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: leaseTTL})
			c.lease = r.GetID()
			return err
		})
	}
	if err != nil {
		return err
	}
	errs := make([]error, writers)
	var running sync.WaitGroup
	for w := range writers {
		running.Go(func() {
			for from := w * txnPuts; from < data.puts && errs[w] == nil; from += writers * txnPuts {
				txn := c.puts(from, min(from+txnPuts, data.puts))
				errs[w] = retry(ctx, func(ctx context.Context) error {
					_, err := kv.Txn(ctx, txn)
					return err
				})
			}
		})
	}
	running.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	return retry(ctx, func(ctx context.Context) error {
		_, err := kv.Put(ctx, &pb.PutRequest{Key: c.marker()})
		return err
	})
}

// puts returns a transaction with the data set's puts from one index up to another, exclusive.
func (c *Client) puts(from, to int) *pb.TxnRequest {
	value := make([]byte, c.workload.data.valueSize)
	txn := &pb.TxnRequest{}
	for i := from; i < to; i++ {
		put := &pb.PutRequest{Key: c.key(i % c.workload.data.keys), Value: value, Lease: c.lease}
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
	}
	return txn
}

// Remove deletes the client's keys and its lease through the given members, and moves on to the next member after an error. It
// takes no context, because it must also run after the drill was interrupted.
func (c *Client) Remove(members []*clientv3.Client) error {
	member := 0
	remove := func(request func(context.Context, *clientv3.Client) error) error {
		return retry(context.Background(), func(ctx context.Context) error {
			err := request(ctx, members[member%len(members)])
			if err != nil {
				member++
			}
			return err
		})
	}
	for to := removeKeys; to < c.workload.data.keys; to += removeKeys {
		err := remove(func(ctx context.Context, m *clientv3.Client) error {
			_, err := m.Delete(ctx, string(c.key(to-removeKeys)), clientv3.WithRange(string(c.key(to))))
			return err
		})
		if err != nil {
			return err
		}
	}
	return remove(func(ctx context.Context, m *clientv3.Client) error {
		if _, err := m.Delete(ctx, c.prefix, clientv3.WithPrefix()); err != nil || c.lease == 0 {
			return err
		}
		if _, err := m.Revoke(ctx, clientv3.LeaseID(c.lease)); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err
		}
		return nil
	})
}

// retry sends a request until it succeeds, at most maxAttempts times. When ctx ends, it still waits for the attempt in flight: a
// canceled write could be applied after the cleanup.
func retry(ctx context.Context, request func(context.Context) error) error {
	for attempt := 1; ctx.Err() == nil; attempt++ {
		attemptCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout)
		err := request(attemptCtx)
		cancel()
		if err == nil || attempt == maxAttempts {
			return err
		}
		select {
		case <-time.After(minInterval):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
