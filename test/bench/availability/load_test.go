package availability

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const (
	requestInterval = 20 * time.Millisecond // puts and gets alternate
	denseInterval   = 5 * time.Millisecond  // puts only
	warmUp          = 500 * time.Millisecond
	requestDeadline = 5 * time.Second
)

// load is a client under observation. It is an open loop: no request waits for another.
type load struct {
	t        *testing.T
	prefix   string        // of its keys
	interval time.Duration // between requests
	deadline time.Duration // of each request
	// call sends a request, and returns the member that has responded and the revision of the key.
	call    func(ctx context.Context, op operation) (member uint64, revision int64, err error)
	client  *clientv3.Client // nil with Python
	traffic traffic          // of client
	dense   atomic.Bool      // selects denseInterval
	stop    context.CancelFunc
	sending sync.WaitGroup

	mu      sync.Mutex
	history history
	newest  request // the acknowledged put with the highest revision
}

// An operation puts a value of the given size, or gets the key if the size is 0.
type operation struct {
	key          string
	size         int
	serializable bool
}

// startLoad starts the Go client that has all endpoints.
func startLoad(s *system, deadline time.Duration) *load {
	l := &load{t: s.t, prefix: "load/", interval: requestInterval, deadline: deadline}
	l.connectGo(s.clientConfig, s.voters())
	l.start()
	return l
}

// connectGo creates a Go client, with watches and leases on each of the members that its endpoints lead to.
func (l *load) connectGo(config clientv3.Config, members []*testbed.Member) {
	config.DialOptions = []grpc.DialOption{grpc.WithStatsHandler(&l.traffic)}
	client, err := clientv3.New(config)
	testkit.Must(l.t, err)
	l.t.Cleanup(func() { client.Close() })
	l.client, l.call = client, l.callGo
	l.openWatches(members, false)
	l.openWatches(members, true)
	begin := time.Now()
	for round := range time.Duration(leasesPerMember) { // spreads the renewals over their period, which is a third of the TTL
		time.Sleep(round*leaseTTL/3/leasesPerMember - time.Since(begin))
		l.holdLeases(members)
	}
}

func (l *load) callGo(ctx context.Context, op operation) (member uint64, revision int64, err error) {
	if op.size > 0 {
		response, err := l.client.Put(ctx, op.key, randomValue(op.size))
		if err != nil {
			return 0, 0, err
		}
		return response.Header.MemberId, response.Header.Revision, nil
	}
	options := []clientv3.OpOption{clientv3.WithKeysOnly()}
	if op.serializable {
		options = append(options, clientv3.WithSerializable())
	}
	response, err := l.client.Get(ctx, op.key, options...)
	if err != nil {
		return 0, 0, err
	}
	if len(response.Kvs) > 0 {
		revision = response.Kvs[0].ModRevision
	}
	return response.Header.MemberId, revision, nil
}

func (l *load) start() {
	ctx, stop := context.WithCancel(l.t.Context())
	l.stop = stop
	l.sending.Go(func() { l.generate(ctx) })
	time.Sleep(warmUp)
}

func (l *load) generate(ctx context.Context) {
	for i, next := 0, time.Now(); testbed.Sleep(ctx, time.Until(next)) == nil; i++ {
		interval, send := l.interval, func() { l.put(i) }
		if l.dense.Load() {
			interval = denseInterval
		} else if i%2 == 1 {
			send = l.get
		}
		l.sending.Go(send)
		next = next.Add(interval)
	}
}

// put writes a new key. Every eleventh value needs several packets; a prime number spreads these values over all members.
func (l *load) put(i int) {
	size := 256
	if i%11 == 0 {
		size = 4096
	}
	l.send(func(ctx context.Context, r *request) (err error) {
		r.isPut, r.key = true, fmt.Sprint(l.prefix, i)
		r.member, r.revision, err = l.call(ctx, operation{key: r.key, size: size})
		return err
	})
}

// get reads the key of the newest acknowledged put.
func (l *load) get() {
	l.send(func(ctx context.Context, r *request) (err error) {
		r.member, r.revision, err = l.call(ctx, operation{key: cmp.Or(r.key, l.prefix)})
		return err
	})
}

// send records a request, which starts with the key of the newest acknowledged put.
func (l *load) send(do func(context.Context, *request) error) {
	ctx, cancel := context.WithTimeout(l.t.Context(), l.deadline)
	defer cancel()
	l.mu.Lock()
	r := request{start: time.Now(), key: l.newest.key, minRevision: l.newest.revision}
	l.mu.Unlock()
	r.err = do(ctx, &r)

	l.mu.Lock()
	defer l.mu.Unlock()
	r.end = time.Now()
	l.history.requests = append(l.history.requests, r)
	if r.isAcknowledgedPut() && r.revision > l.newest.revision {
		l.newest = r
	}
}

// snapshot returns the history so far. It can share the requests and events, because they are only appended to.
func (l *load) snapshot() history {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.history
	h.watches = slices.Clone(h.watches)
	return h
}

const anyMember = 0

// awaitPut waits until a member acknowledges a put that is sent from now on, and returns the time of the acknowledgement.
func (l *load) awaitPut(member uint64) (acknowledged time.Time) {
	earlier, now := len(l.snapshot().requests), time.Now()
	testkit.Eventually(l.t, "a put succeeds", func() bool {
		return slices.ContainsFunc(l.snapshot().requests[earlier:], func(r request) bool {
			acknowledged = r.end
			return r.isAcknowledgedPut() && r.start.After(now) && (member == anyMember || member == r.member)
		})
	})
	return acknowledged
}

// finish ends the load once puts succeed, and waits for the outstanding responses and events.
func (l *load) finish() history {
	l.awaitPut(anyMember)
	l.stop()
	l.sending.Wait()
	testkit.Eventually(l.t, "all watches deliver the last put", func() bool { return l.watchedRevision() >= l.newest.revision })
	return l.snapshot()
}

func randomValue(size int) string {
	value := make([]byte, size)
	rand.Read(value)
	return string(value)
}
