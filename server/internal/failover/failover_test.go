package failover

import (
	"context"
	"slices"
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

func TestEvictionsBackOff(t *testing.T) {
	r, start := NewRedirector(time.Second, nil), time.Now()
	var seconds []int
	for s := range 204 {
		evicted := *r.evicted.Load()
		r.Observe(start.Add(time.Duration(s)*time.Second), s != 200)
		select {
		case <-evicted:
			seconds = append(seconds, s)
		default:
		}
	}
	if want := []int{0, 2, 6, 14, 30, 62, 126, 190, 201, 203}; !slices.Equal(seconds, want) {
		t.Errorf("evictions at seconds %v, want %v", seconds, want)
	}
}
