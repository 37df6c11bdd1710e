package availability

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// patientDeadline is longer than any event.
const patientDeadline = time.Minute

// dial returns a Go client with default settings that is a certificate user. It does not wait for a connection.
func (c *client) dial(endpoints ...string) *clientv3.Client {
	etcd, err := clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: c.rootTLS, Logger: zap.NewNop()})
	testkit.Must(c.t, err)
	c.t.Cleanup(func() { etcd.Close() })
	return etcd
}

// logIn returns a Go client that has logged in with a password, and has replaced its endpoints with those in the member list.
func (c *client) logIn(ctx context.Context) (*clientv3.Client, error) {
	etcd, err := clientv3.New(clientv3.Config{
		Endpoints: c.Cluster.Endpoints(), TLS: c.clientConfig.TLS, Username: "root", Password: rootPassword,
		DialTimeout: requestDeadline, Logger: zap.NewNop(),
	})
	if err != nil {
		return nil, fmt.Errorf("log in: %w", err)
	}
	if err := etcd.Sync(ctx); err != nil {
		etcd.Close()
		return nil, fmt.Errorf("sync: %w", err)
	}
	return etcd, nil
}

func (c *client) put(etcd *clientv3.Client) call {
	return func(ctx context.Context) error { return errorOf(etcd.Put(ctx, c.name, randomValue(256))) }
}

// largePut needs several packets.
func (c *client) largePut(etcd *clientv3.Client) call {
	return func(ctx context.Context) error { return errorOf(etcd.Put(ctx, c.name, randomValue(2048))) }
}

func (c *client) get(etcd *clientv3.Client) call {
	return func(ctx context.Context) error { return errorOf(etcd.Get(ctx, c.name)) }
}

func streamedList(etcd *clientv3.Client) call {
	return func(ctx context.Context) error {
		chunks, err := etcd.GetStream(ctx, "go-", clientv3.WithPrefix())
		if err != nil {
			return err
		}
		return errorOf(clientv3.GetStreamToGetResponse(chunks))
	}
}

func startSingleCalls(c *client) {
	etcd := c.dial(c.Cluster.Endpoints()...)
	c.holdStreams(etcd)
	c.run("calls", func(a *activity) {
		a.openLoop(50*time.Millisecond, requestDeadline, c.put(etcd), c.get(etcd), c.put(etcd), c.get(etcd), c.largePut(etcd))
	})
}

// startPairs starts clients that hold a lease and make two calls in a row. With two working members of three, such a pair leaves the
// client's round-robin picker where it was.
func startPairs(c *client) {
	for range *pairClients {
		etcd := c.dial(c.Cluster.Endpoints()...)
		c.run("pairs", func(a *activity) {
			if c.holdLease(etcd, leaseTTL, c.origin()) != nil {
				a.closedLoop(225*time.Millisecond, time.Second, c.get(etcd), c.get(etcd))
			}
		})
	}
}

func startLists(c *client) {
	etcd := c.dial(c.Cluster.Endpoints()...)
	c.run("lists", func(a *activity) { a.openLoop(100*time.Millisecond, requestDeadline, streamedList(etcd)) })
}

// startListsBesideCalls counts only the lists of a client that makes other calls too, as a Kubernetes API server does.
func startListsBesideCalls(c *client) {
	etcd := c.dial(c.Cluster.Endpoints()...)
	c.run("lists", func(a *activity) { a.openLoop(100*time.Millisecond, requestDeadline, streamedList(etcd)) })
	c.inFlight.Go(func() {
		for c.pause(30 * time.Millisecond) {
			c.inFlight.Go(func() {
				ctx, cancel := context.WithTimeout(c.running, requestDeadline)
				defer cancel()
				c.get(etcd)(ctx)
			})
		}
	})
}

// startPasswordUser starts a long-lived client that follows the member list, as Vault does.
func startPasswordUser(c *client) {
	c.run("calls", func(a *activity) {
		for c.running.Err() == nil {
			etcd, err := c.logIn(c.running)
			if err != nil {
				c.pause(reopenDelay)
				continue
			}
			c.t.Cleanup(func() { etcd.Close() })
			c.holdStreams(etcd)
			c.run("Sync", func(a *activity) { a.openLoop(2*time.Second, requestDeadline, etcd.Sync) })
			a.openLoop(100*time.Millisecond, requestDeadline, c.put(etcd), c.get(etcd))
		}
	})
}

// startNewSessions starts short-lived clients with a password, each of which holds a session for longer than it waits for the first renewal.
func startNewSessions(c *client) {
	const held = requestDeadline + 3*time.Second
	open := func(ctx context.Context) error {
		etcd, err := c.logIn(ctx)
		if err != nil {
			return err
		}
		abort := context.AfterFunc(ctx, func() { etcd.Close() })
		session, err := concurrency.NewSession(etcd, concurrency.WithTTL(int(leaseTTL.Seconds())))
		if !abort() || err != nil {
			etcd.Close()
			return fmt.Errorf("open a session with the endpoints %q: %w", etcd.Endpoints(), cmp.Or(ctx.Err(), err))
		}
		c.inFlight.Go(func() {
			defer etcd.Close()
			select {
			case <-session.Done():
				c.record(lostLease, "a session has ended")
			case <-time.After(held):
			case <-c.running.Done():
			}
		})
		return nil
	}
	c.run("sessions", func(a *activity) { a.openLoop(500*time.Millisecond, 2*requestDeadline, open) })
}

// startDiscoverers starts clients whose first call replaces their endpoints with the member list. They wait for a cluster that is starting.
func startDiscoverers(c *client) {
	discover := func(ctx context.Context) error {
		etcd, err := clientv3.New(clientv3.Config{Endpoints: c.Cluster.Endpoints(), TLS: c.rootTLS, Logger: zap.NewNop()})
		if err != nil {
			return err
		}
		defer etcd.Close()
		if err = etcd.Sync(ctx); err == nil && len(etcd.Endpoints()) == 0 {
			err = errors.New("no member has a client URL, so the client has no endpoint left")
		}
		return err
	}
	c.run("Sync", func(a *activity) { a.openLoop(time.Second, patientDeadline, discover) })
}

func startPatientClient(c *client) {
	etcd := c.dial(c.victim.ClientURL())
	c.holdStreams(etcd)
	c.run("calls", func(a *activity) { a.openLoop(250*time.Millisecond, patientDeadline, c.put(etcd), c.get(etcd)) })
}

// startLeaseHolder keeps all its leases alive on one stream. That stream starts on the leader, because a follower of etcd forwards one
// renewal at a time, and would lose the leases before the event.
func startLeaseHolder(c *client) {
	const leases, grantsAtATime = 5000, 25
	etcd, ttl := c.dial(c.Cluster.Endpoints()...), cmp.Or(c.event.holderTTL, leaseTTL)
	c.run("calls", func(a *activity) {
		lessor := c.holdLease(etcd, ttl, c.awaitLeader(etcd))
		if lessor == nil {
			return
		}
		var grants errgroup.Group
		grants.SetLimit(grantsAtATime)
		for range leases - 1 {
			grants.Go(func() error {
				renewals, err := c.grantAndRenew(lessor, ttl)
				if err == nil {
					go c.awaitLoss(renewals)
				}
				if err == nil && c.event.prepare != nil { // the grants may outlast the run
					a.succeed()
				}
				return err
			})
		}
		if grants.Wait() == nil {
			a.openLoop(time.Second, requestDeadline, c.get(etcd))
		}
	})
}

// holdStreams gives a client a lease, a plain watch, and a watch that requires a leader.
func (c *client) holdStreams(etcd *clientv3.Client) {
	c.run("watch", func(a *activity) { a.holdWatch(c.running, etcd) })
	c.run("watch with a leader", func(a *activity) { a.holdWatch(clientv3.WithRequireLeader(c.running), etcd) })
	c.run("lease", func(a *activity) {
		if c.holdLease(etcd, leaseTTL, c.origin()) != nil {
			a.holdUntilHealed()
		}
	})
}

// origin returns the member on which streams start: the victim, which is the worst case, unless the cluster is not up yet.
func (c *client) origin() uint64 {
	if c.event.prepare != nil {
		return anyMember
	}
	return c.victim.ID
}

func (c *client) awaitLeader(etcd *clientv3.Client) uint64 {
	for c.pause(reopenDelay) {
		if status, err := etcd.Status(c.running, c.victim.ClientURL()); err == nil && status.Leader != 0 {
			return status.Leader
		}
	}
	return anyMember
}

// holdLease keeps a new lease alive, and returns the lessor that owns the stream. It returns nil if the client has stopped before.
func (c *client) holdLease(etcd *clientv3.Client, ttl time.Duration, origin uint64) clientv3.Lease {
	for c.running.Err() == nil {
		lessor := clientv3.NewLease(etcd)
		if renewals, err := c.grantAndRenew(lessor, ttl); err == nil {
			if first := <-renewals; first != nil && (origin == anyMember || origin == first.MemberId) {
				c.t.Cleanup(func() { lessor.Close() })
				go c.awaitLoss(renewals)
				return lessor
			}
		}
		lessor.Close()
	}
	return nil
}

// grantAndRenew repeats the grant until it succeeds, or the client stops.
func (c *client) grantAndRenew(lessor clientv3.Lease, ttl time.Duration) (<-chan *clientv3.LeaseKeepAliveResponse, error) {
	for {
		ctx, cancel := context.WithTimeout(c.running, requestDeadline)
		lease, err := lessor.Grant(ctx, int64(ttl.Seconds()))
		cancel()
		if err == nil {
			return lessor.KeepAlive(context.Background(), lease.ID) // until the lessor is closed
		}
		if !c.pause(reopenDelay) {
			return nil, err
		}
	}
}

func (c *client) awaitLoss(renewals <-chan *clientv3.LeaseKeepAliveResponse) {
	for range renewals {
	}
	c.record(lostLease, "the keep-alive channel is closed")
}

// holdWatch reopens a watch whenever it ends. An attempt that creates no watch does not count as another end.
func (a *activity) holdWatch(ctx context.Context, etcd *clientv3.Client) {
	var next int64 // 0 until the first event, because a restored cluster may have no earlier history
	for origin := a.origin(); ctx.Err() == nil; {
		watcher := clientv3.NewWatcher(etcd)
		responses := watcher.Watch(ctx, watchedKey, clientv3.WithCreatedNotify(), clientv3.WithRev(next))
		if first := <-responses; first.Created && first.Err() == nil && (origin == anyMember || origin == first.Header.MemberId) {
			origin = anyMember
			var cause error
			for response := range responses {
				cause = response.Err()
				for _, e := range response.Events {
					next = e.Kv.ModRevision + 1
					a.succeed()
				}
			}
			if ctx.Err() == nil {
				a.record(endedWatch, fmt.Sprintf("%s: %v", a.what, cause))
			}
		}
		watcher.Close()
		testbed.Sleep(ctx, reopenDelay)
	}
}
