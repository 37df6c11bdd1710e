package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// job describes the work of the heavy clients. Each kind uses only some of the fields.
type job struct {
	Kind      string
	Endpoints []string
	Clients   int // each has its own connection to one member
	Duration  time.Duration
	Interval  time.Duration // between compactions
	Keys      int
	Stored    int // values of the base load
	Prefix    string
	Revision  int64
	Lease     int64
}

// Kinds of jobs.
const (
	listJob      = "list"
	watchJob     = "watch"
	resumeJob    = "resume"
	deleteJob    = "delete"
	overwriteJob = "overwrite"
)

var jobs = map[string]func(*heavyClients, context.Context) (sample, error){
	listJob:      (*heavyClients).list,
	watchJob:     (*heavyClients).watch,
	resumeJob:    (*heavyClients).resume,
	deleteJob:    (*heavyClients).delete,
	overwriteJob: (*heavyClients).overwrite,
}

// list reads Keys values at a time. Lists that are in flight at the end of Duration are completed and counted.
func (h *heavyClients) list(ctx context.Context) (sample, error) {
	var lists atomic.Int64
	err := h.each(func(i int, c *clientv3.Client) error {
		first := i % (h.Stored / h.Keys) * h.Keys
		for h.timeLeft() {
			response, err := c.Get(ctx, string(largeKey(first)), clientv3.WithRange(string(largeKey(first+h.Keys))))
			if !h.succeeded(ctx, err) {
				continue
			}
			if len(response.Kvs) != h.Keys {
				return fmt.Errorf("a list has %d keys, want %d", len(response.Kvs), h.Keys)
			}
			lists.Add(1)
		}
		return nil
	})
	return sample{megabytes: float64(lists.Load()) * float64(h.Keys) * largeBytes / 1e6 / time.Since(h.begin).Seconds()}, err
}

const (
	watchedPrefix = "watched/"
	quietKey      = "quiet"
)

var (
	watchedKey = keysUnder(watchedPrefix)
	tinyValue  = []byte("sixteen bytes ..")
)

// watch opens a watch on each of Keys keys, deletes the keys with one request, and checks that each watch receives its event. The exit
// of the process closes the watches.
func (h *heavyClients) watch(ctx context.Context) (sample, error) {
	watches := make([]clientv3.WatchChan, h.Keys)
	err := h.each(func(i int, c *clientv3.Client) error {
		for k := i; k < h.Keys; k += h.Clients {
			watches[k] = c.Watch(ctx, string(watchedKey(k))) // returns when the server has created it
		}
		return ctx.Err()
	})
	if err == nil {
		err = h.deletePrefix(ctx, watchedPrefix)
	}
	for k := 0; k < h.Keys && err == nil; k++ {
		err = expectEvents(watches[k], string(watchedKey(k)), "")
	}
	return sample{}, err
}

// resume watches quietKey from Revision on every connection, and changes the key. Each watch must receive the old and the new event.
func (h *heavyClients) resume(ctx context.Context) (sample, error) {
	watches := make([]clientv3.WatchChan, h.Clients)
	err := h.each(func(i int, c *clientv3.Client) error {
		watches[i] = c.Watch(ctx, quietKey, clientv3.WithRev(h.Revision))
		return ctx.Err()
	})
	if err == nil {
		// The compare keeps a retry from writing a second event.
		unchanged := clientv3.Compare(clientv3.ModRevision(quietKey), "=", h.Revision)
		err = retry(ctx, func(ctx context.Context) error {
			_, err := h.clients[0].Txn(ctx).If(unchanged).Then(clientv3.OpPut(quietKey, "new")).Commit()
			h.succeeded(ctx, err)
			return err
		})
	}
	for i := 0; i < h.Clients && err == nil; i++ {
		err = expectEvents(watches[i], quietKey, "old", "new")
	}
	return sample{}, err
}

// expectEvents receives events of the key with exactly these values, in order. A deletion has the empty value.
func expectEvents(watch clientv3.WatchChan, key string, values ...string) error {
	for response := range watch {
		if err := response.Err(); err != nil {
			return fmt.Errorf("watch of %q: %w", key, err)
		}
		for _, e := range response.Events {
			if len(values) == 0 || string(e.Kv.Key) != key || string(e.Kv.Value) != values[0] {
				return fmt.Errorf("watch of %q: received %q = %q, want the values %q", key, e.Kv.Key, e.Kv.Value, values)
			}
			values = values[1:]
		}
		if len(values) == 0 {
			return nil
		}
	}
	return fmt.Errorf("watch of %q ended with %d events missing", key, len(values))
}

// delete removes the keys under Prefix: by revoking Lease if there is one, and otherwise with one DeleteRange.
func (h *heavyClients) delete(ctx context.Context) (sample, error) {
	if h.Lease == 0 {
		return sample{}, h.deletePrefix(ctx, h.Prefix)
	}
	_, err := h.clients[0].Revoke(ctx, clientv3.LeaseID(h.Lease))
	return sample{}, h.awaitDeleted(ctx, h.Prefix, err)
}

func (h *heavyClients) deletePrefix(ctx context.Context, prefix string) error {
	_, err := h.clients[0].Delete(ctx, prefix, clientv3.WithPrefix())
	return h.awaitDeleted(ctx, prefix, err)
}

// awaitDeleted waits until no key has the prefix, after a deletion that returned the given error. A deletion that has timed out may still
// be applied, and etcd's client may repeat a revocation that was applied.
func (h *heavyClients) awaitDeleted(ctx context.Context, prefix string, err error) error {
	if !h.succeeded(ctx, err) && refused(err) {
		return err
	}
	return retry(ctx, func(ctx context.Context) error {
		response, err := h.clients[0].Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err == nil && response.Count > 0 {
			return fmt.Errorf("%d keys under %q were not deleted", response.Count, prefix)
		}
		return err
	})
}

// refused reports whether the server has rejected a request, so that the request cannot take effect later.
func refused(err error) bool {
	code := status.Code(err)
	if known, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		code = known.Code()
	}
	return code == codes.ResourceExhausted || code == codes.InvalidArgument
}

// Each of the overwriters puts to its own keys, all of them in each transaction.
const (
	overwriters       = 16
	overwrittenAtOnce = 128
	overwrittenValue  = 256
)

var (
	overwrittenKey = keysUnder("overwritten/")
	overwriteBytes = len(overwrittenKey(0)) + overwrittenValue
)

// Names of the figures of overwrite.
const (
	fileAtHalf  = "file at half time"
	fileAtEnd   = "file at the end"
	compactions = "compactions"
)

// overwrite writes at full speed for Duration. The first client compacts and the second reads the file sizes; all others write.
func (h *heavyClients) overwrite(ctx context.Context) (sample, error) {
	var puts atomic.Int64
	var compacted int
	var half, end int64
	err := h.each(func(i int, c *clientv3.Client) (err error) {
		switch i {
		case 0:
			compacted = h.compact(ctx, c)
		case 1:
			if half, err = h.fileSizeAt(ctx, c, h.Duration/2); err == nil {
				end, err = h.fileSizeAt(ctx, c, h.Duration)
			}
		default:
			ops := make([]clientv3.Op, overwrittenAtOnce)
			for k := range ops {
				ops[k] = clientv3.OpPut(string(overwrittenKey(i*len(ops)+k)), string(randomValue(overwrittenValue)))
			}
			for h.timeLeft() {
				if _, err := c.Txn(ctx).Then(ops...).Commit(); h.succeeded(ctx, err) {
					puts.Add(overwrittenAtOnce)
				}
			}
		}
		return err
	})
	return sample{
		rate: float64(puts.Load()) / time.Since(h.begin).Seconds(), compactions: float64(compacted),
		fileAtHalf: float64(half), fileAtEnd: float64(end),
	}, err
}

// compact compacts to the current revision once in each Interval, and returns the number of successful compactions.
func (h *heavyClients) compact(ctx context.Context, c *clientv3.Client) (count int) {
	for at := h.Interval; at < h.Duration && h.timeLeft(); at += h.Interval {
		pause(ctx, at-time.Since(h.begin))
		response, err := c.Get(ctx, "any")
		if err == nil {
			_, err = c.Compact(ctx, response.Header.Revision)
		}
		if h.succeeded(ctx, err) {
			count++
		}
	}
	return count
}

// fileSizeAt returns the size of the largest database file of all members, at the given time after the start of the job.
func (h *heavyClients) fileSizeAt(ctx context.Context, c *clientv3.Client, at time.Duration) (size int64, err error) {
	pause(ctx, at-time.Since(h.begin))
	for _, endpoint := range h.Endpoints {
		response, err := c.Status(ctx, endpoint)
		if err != nil {
			return 0, fmt.Errorf("status of %s: %w", endpoint, err)
		}
		size = max(size, response.DbSize)
	}
	return size, nil
}
