package failover

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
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
	for attempt := 1; r.arrive(now, id, nil) != persistent; attempt++ {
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
	if r.persist(now.Add(-7*time.Second), now, id); r.arrive(now, id, nil) != persistent {
		t.Error("the attempt after a timeout was redirected")
	}
}

func TestEqualCallsAreAllRedirected(t *testing.T) {
	var r retries
	now := time.Now()
	for i := range 5000 {
		if now = now.Add(time.Millisecond); r.arrive(now, rangeUntil(now.Add(time.Second)), nil) == persistent {
			t.Fatalf("call %d was taken for a retry", i)
		}
	}
}

func TestLoginsOfTheKeepAliveLoopAreRedirected(t *testing.T) {
	var r retries
	now := time.Now()
	id := identify(context.Background(), pb.Auth_Authenticate_FullMethodName, &pb.AuthenticateRequest{Name: "app"})
	for i := range 5 {
		if r.arrive(now, id, nil) == persistent {
			t.Fatalf("login %d was taken for a retry", i)
		}
		now = now.Add(500 * time.Millisecond)
		r.expire(now)
	}
}

func TestWhichClientsHaveLeft(t *testing.T) {
	for _, tc := range []struct {
		attempts         int
		timeout, silence time.Duration
		left             bool
	}{
		{1, time.Minute, persistence, true},
		{1, time.Minute, persistence / 2, false},
		{1, persistence / 2, persistence, false},
		{minAttempts, time.Minute, persistence, false},
	} {
		var r retries
		now := time.Now()
		for range tc.attempts {
			r.arrive(now, rangeUntil(now.Add(tc.timeout)), nil)
		}
		if r.expire(now.Add(tc.silence)); r.hasLeft(nil) != tc.left {
			t.Errorf("%+v: got the opposite", tc)
		}
	}
}

func TestEvictions(t *testing.T) {
	// A character is a second. The member is healthy (.), paused (_), redirects (r), or shares its trouble (s).
	for states, want := range map[string][]string{
		"....rrrrrrrrr....r": {"watches", "watches"},
		"....ssss.":          nil,
		"....ssssr":          {"reads"},
		"....rrrr.r":         {"watches", "reads"},
		"....___r":           {"reads"},
		"....___.r":          {"reads"},
		".r":                 {"reads"},
	} {
		r, now := NewRedirector(time.Second, nil), time.Now()
		var got []string
		for _, state := range states {
			next := r.next.Load()
			if now = now.Add(time.Second); state != '_' {
				r.Observe(now, state != '.', state == 'r')
			}
			if _, moves := r.CompactedElsewhere(now, 0); moves {
				got = append(got, "watches")
			} else if next.Err() != nil {
				got = append(got, "reads")
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: evicted %q, want %q", states, got, want)
		}
	}
}

func TestCompactionWaitsForMovingWatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, now := NewRedirector(time.Second, nil), time.Now()
		for i := range time.Duration(5) {
			r.Observe(now.Add((i-4)*time.Second), i == 4, i == 4)
		}
		for _, want := range []time.Duration{0, resumeElections * time.Second, 0} {
			start := time.Now()
			if r.Compacting(t.Context(), 5); time.Since(start) != want {
				t.Errorf("waited for %v, want %v", time.Since(start), want)
			}
			r.CompactedElsewhere(time.Now(), 0)
		}
	})
}
