package memorylimit

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// besideLease runs a load while another client renews a lease of 5 s four times a second. The lease must survive.
func besideLease(load func(*session)) func(*session) {
	return func(s *session) {
		lease, err := s.LeaseGrant(s.ctx, &pb.LeaseGrantRequest{TTL: 5})
		s.must(err)
		renewing, stop := context.WithCancel(s.ctx)
		wait := s.start(1, func(_ int, c client) {
			for range ticks(renewing, 250*time.Millisecond) {
				renew(renewing, c, lease.ID)
			}
		})
		defer wait()
		defer stop()
		load(s)
		// The revocation follows in the Raft log any expiry that was proposed during the load.
		if _, err := s.LeaseRevoke(s.ctx, &pb.LeaseRevokeRequest{ID: lease.ID}); err != nil {
			s.t.Errorf("revoke the lease that was renewed during the load: %v", err)
		}
	}
}

// renew sends one renewal and waits for the response, at most for a second. The caller finds out later whether the lease survived.
func renew(ctx context.Context, c client, id int64) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if stream, err := c.LeaseKeepAlive(ctx); err == nil && stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) == nil {
		stream.Recv()
	}
}

func revokeDataLease(s *session) {
	s.writes(func(record func(error)) {
		_, err := s.LeaseRevoke(s.ctx, &pb.LeaseRevokeRequest{ID: dataLease})
		record(err)
	})
}

func listLeaseKeys(clients int) func(*session) {
	return func(s *session) {
		s.each(clients, func(c client) error {
			r, err := c.LeaseTimeToLive(s.ctx, &pb.LeaseTimeToLiveRequest{ID: dataLease, Keys: true})
			if err != nil {
				return err
			}
			return wantCount("keys", len(r.Keys), smallLeased.keys)
		})
	}
}

func listLeases(clients, leases int) func(*session) {
	return func(s *session) {
		const granters = 200
		var grants outcomes
		s.start(granters, func(i int, _ client) {
			for ; i < leases; i += granters {
				_, err := s.LeaseGrant(s.ctx, &pb.LeaseGrantRequest{TTL: 3600}) // on one connection, which batches the requests
				grants.record(err)
			}
		})()
		s.must(grants.check(someResults))
		s.each(clients, func(c client) error {
			r, err := c.LeaseLeases(s.ctx, &pb.LeaseLeasesRequest{})
			if err != nil {
				return err
			}
			return wantCount("leases", len(r.Leases), grants.results)
		})
	}
}
