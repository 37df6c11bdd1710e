package failover

import (
	"context"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func rangeUntil(deadline time.Time) callID {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	return identify(ctx, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: []byte("k")})
}

func TestReturningCallIsAccepted(t *testing.T) {
	var r retries
	now := time.Now()
	id := rangeUntil(now.Add(time.Minute))
	for attempt := 1; r.arrive(now, id) != persistent; attempt++ {
		if attempt > 10 {
			t.Fatal("the call is still redirected")
		}
		now = now.Add(25*time.Millisecond + retryDelay)
		r.expire(now)
	}
	now = now.Add(7 * time.Second)
	if r.expire(now); len(r.calls) > 0 {
		t.Error("the record has not expired")
	}
	if r.persist(now, id); r.arrive(now, id) != persistent {
		t.Error("the attempt after a timeout was redirected")
	}
}

func TestEqualCallsAreAllRedirected(t *testing.T) {
	var r retries
	now := time.Now()
	for i := range 5000 {
		if now = now.Add(time.Millisecond); r.arrive(now, rangeUntil(now.Add(time.Second))) == persistent {
			t.Fatalf("call %d was taken for a retry", i)
		}
	}
}

func TestLoginsOfTheKeepAliveLoopAreRedirected(t *testing.T) {
	var r retries
	now := time.Now()
	id := identify(context.Background(), pb.Auth_Authenticate_FullMethodName, &pb.AuthenticateRequest{Name: "app"})
	for i := range 5 {
		if r.arrive(now, id) == persistent {
			t.Fatalf("login %d was taken for a retry", i)
		}
		now = now.Add(500 * time.Millisecond)
		r.expire(now)
	}
}

func TestOneEvictionPerFault(t *testing.T) {
	const states, evictions = "..rrr..r.", "..e....e."
	r := NewRedirector(nil)
	for i, state := range states {
		next := r.next.Load()
		r.Observe(time.Now(), state == 'r')
		if evicted := next.Err() != nil; evicted != (evictions[i] == 'e') {
			t.Errorf("after %s: evicted: %t", states[:i+1], evicted)
		}
	}
}
