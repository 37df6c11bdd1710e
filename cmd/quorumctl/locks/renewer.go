package locks

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
)

// The schedule of a lease, in percent of its TTL. It starts when the last confirmed renewal was sent, because the cluster cannot have
// restarted the TTL any earlier. The rest of the TTL allows for clock drift, and for SIGKILL to take effect.
const (
	renewAt  = 10
	giveUpAt = 80
	expireAt = 95
)

// hedgeDelay is the time after which an unconfirmed renewal is also sent on new streams.
const hedgeDelay = 500 * time.Millisecond

// A renewer keeps a lease alive, and tells its holder in time when to stop. The client library does neither well enough for a lock: it
// stays with a frozen member, and reports a loss only after the lease has expired.
type renewer struct {
	// lost ends when the holder must begin to stop. The renewals continue, so that it may get more time.
	lost context.Context
	// expired ends just before another client can become the holder, and never before lost.
	expired context.Context

	session      *connection.Session
	id           int64
	ttl          time.Duration
	lose, expire context.CancelFunc

	mu        sync.Mutex
	confirmed time.Time // guarded by mu; when the last confirmed renewal was sent
}

// startRenewer renews a lease whose grant was sent at the given time, until stop is called or the lease has expired.
func startRenewer(s *connection.Session, id int64, ttl time.Duration, sent time.Time) *renewer {
	r := &renewer{session: s, id: id, ttl: ttl, confirmed: sent}
	r.expired, r.expire = context.WithCancel(context.Background())
	r.lost, r.lose = context.WithCancel(r.expired)
	go r.endAt(giveUpAt, r.lose)
	go r.endAt(expireAt, r.expire)
	go r.hedge()
	return r
}

func (r *renewer) stop() { r.expire() }

// isLost also reads the clock, because the timers are late after this process was suspended.
func (r *renewer) isLost() bool { return r.lost.Err() != nil || r.until(giveUpAt) <= 0 }

// until returns the time that is left before a point of the schedule.
func (r *renewer) until(percent time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ttl/100*percent - time.Since(r.confirmed)
}

// confirm records a renewal, and reports whether it is the latest.
func (r *renewer) confirm(sent time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if sent.Before(r.confirmed) {
		return false
	}
	r.confirmed = sent
	return true
}

// sleep reports whether the renewer still runs afterwards.
func (r *renewer) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-r.expired.Done():
		return false
	}
}

// endAt calls end when the schedule reaches a point.
func (r *renewer) endAt(percent time.Duration, end func()) {
	for r.sleep(r.until(percent)) {
		if r.until(percent) <= 0 {
			end()
			return
		}
	}
}

// hedge opens the first stream, and further ones while a renewal is overdue. gRPC gives each call to the next endpoint.
func (r *renewer) hedge() {
	delay := min(hedgeDelay, r.ttl/100*renewAt)
	if r.sleep(r.until(renewAt)) {
		go r.renewOnStream()
	}
	for r.sleep(max(r.until(renewAt), 0) + delay) {
		if r.until(renewAt) > -delay {
			continue
		}
		r.session.ActiveConnection().ResetConnectBackoff() // a restarted member must be found within the TTL
		// A stream follows a login. With two endpoints and one stream at a time, every stream could go to the same endpoint.
		for range min(len(r.session.Endpoints()), 2) {
			go r.renewOnStream()
		}
	}
}

// renewOnStream renews the lease until its stream fails or another stream has taken over. It keeps the stream, because a new one costs a login.
func (r *renewer) renewOnStream() {
	ctx, cancel := context.WithCancel(r.expired)
	defer cancel()
	timeout := time.AfterFunc(r.session.Settings.CommandTimeout, cancel)
	defer timeout.Stop()
	stream, err := pb.NewLeaseClient(r.session.ActiveConnection()).LeaseKeepAlive(ctx, grpc.WaitForReady(true))
	if err != nil {
		return
	}
	for {
		sent := time.Now()
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: r.id}) // Recv fails too
		response, err := stream.Recv()
		if err != nil {
			return
		}
		if response.TTL <= 0 {
			r.expire()
			return
		}
		timeout.Stop()
		if !r.confirm(sent) || !r.sleep(r.until(renewAt)) {
			return
		}
		if r.until(renewAt) > 0 { // another stream has renewed the lease meanwhile
			return
		}
		timeout.Reset(r.session.Settings.CommandTimeout)
	}
}
