package kubeload

import (
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// eventTTL is the TTL in seconds that an API server gives to the lease of its events.
const eventTTL = 3660

// retryPause is the pause after a failed request that must be repeated.
const retryPause = 100 * time.Millisecond

// eventLease is a lease that consecutive events share. It is guarded by Load.mu.
type eventLease struct {
	id     int64 // 0 until it is granted; the events wait for that
	events []name
}

// leaseFor attaches a new event to the current lease, or to a new lease if the current one is full. A run is shorter than the TTL, so the
// oldest lease is revoked at the time when it would expire in a real cluster. The caller holds l.mu.
func (l *Load) leaseFor(event name) *eventLease {
	if len(l.leases) == 0 || len(l.leases[len(l.leases)-1].events) == l.profile.EventsPerLease {
		for len(l.leases)*l.profile.EventsPerLease > l.profile.Events && l.settled(l.leases[0]) {
			l.inFlight++
			go l.revoke(l.leases[0])
			l.leases = l.leases[1:]
		}
		lease := &eventLease{}
		l.leases = append(l.leases, lease)
		go l.grant(lease)
	}
	lease := l.leases[len(l.leases)-1]
	lease.events = append(lease.events, event)
	return lease
}

// settled reports whether no event of a lease is in flight.
func (l *Load) settled(lease *eventLease) bool {
	return !slices.ContainsFunc(lease.events, func(n name) bool { return len(l.objects[n].queue) > 0 })
}

// grant repeats its request until it succeeds, and then sends the events that have waited.
func (l *Load) grant(lease *eventLease) {
	var response grantResponse
	for {
		err := l.servers[0].conns[Event].Invoke(l.closed, grantMethod, encode(nil, &pb.LeaseGrantRequest{TTL: eventTTL}), &response)
		if err == nil {
			break
		}
		l.mu.Lock()
		l.fail(fmt.Errorf("grant a lease: %w", err))
		l.mu.Unlock()
		if !sleep(l.closed, retryPause) {
			return
		}
	}
	var waiting []*write
	l.mu.Lock()
	lease.id = response.id
	for _, n := range lease.events {
		waiting = append(waiting, l.objects[n].queue[0])
	}
	l.mu.Unlock()
	for _, w := range waiting {
		l.send(w)
	}
}

func (l *Load) revoke(lease *eventLease) {
	err := l.servers[0].conns[Event].Invoke(l.closed, revokeMethod, encode(nil, &pb.LeaseRevokeRequest{ID: lease.id}), ignored{})
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.fail(fmt.Errorf("revoke lease %x: %w", lease.id, err))
	}
	for _, n := range lease.events {
		o := l.objects[n]
		if err != nil {
			o.uncertain = true
			continue
		}
		if o.revision != 0 {
			l.history.expired++
		}
		delete(l.objects, n)
	}
	l.inFlight--
	l.changed.Broadcast()
}
