package main

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestErrorsCountInPercentile(t *testing.T) {
	for _, tt := range []struct {
		successes, errors int
		want              time.Duration
	}{{1000, 0, time.Millisecond}, {995, 5, time.Millisecond}, {980, 20, requestTimeout}, {0, 1, requestTimeout}} {
		y := tally{latencies: slices.Repeat([]time.Duration{time.Millisecond}, tt.successes), errors: tt.errors}
		if got := y.p99WithErrors(); got != tt.want {
			t.Errorf("%d successes and %d errors: p99 is %v, want %v", tt.successes, tt.errors, got, tt.want)
		}
	}
}

// TestPacedCountsUnsentRequests stalls the server for longer than the client's queue lasts.
func TestPacedCountsUnsentRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute-time.Millisecond)
		defer cancel()
		y := (&turn{ctx: t.Context()}).paced(ctx, 10, 1, func(ctx context.Context, _, _ int) error {
			<-ctx.Done()
			return ctx.Err()
		})
		if y.errors != 600 {
			t.Errorf("%d requests failed, want all 600 that were due", y.errors)
		}
	})
}

func TestExpectEvents(t *testing.T) {
	for _, tt := range []struct {
		key    string
		values []string
		ok     bool
	}{
		{"k", []string{"old", "new"}, true},
		{"k", []string{"old"}, false},
		{"k", []string{"new"}, false},
		{"k", []string{"old", "old", "new"}, false},
		{"other", []string{"old", "new"}, false},
	} {
		watch := make(chan clientv3.WatchResponse, len(tt.values))
		for _, v := range tt.values {
			watch <- clientv3.WatchResponse{Events: []*clientv3.Event{{Kv: &mvccpb.KeyValue{Key: []byte(tt.key), Value: []byte(v)}}}}
		}
		close(watch)
		if err := expectEvents(watch, "k", "old", "new"); (err == nil) != tt.ok {
			t.Errorf("events %q of %q: %v", tt.values, tt.key, err)
		}
	}
}
