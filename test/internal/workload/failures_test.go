package workload

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// unreachable is a member whose client waits for a connection until the request times out.
type unreachable struct{ KV }

func (unreachable) Put(ctx context.Context, _, _ string, _ ...clientv3.OpOption) (*clientv3.PutResponse, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestFailuresOfAnOutageAreNotCountedAfterIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 5 * time.Second
		l := Start(Config{Targets: []Target{{Client: unreachable{}}}, Writers: 1, Timeout: timeout})
		defer l.Stop()
		<-time.After(time.Second)
		l.NoteRecovery()
		oneTimeout := func() { <-time.After(timeout) }
		if failures := l.FailuresDuring(oneTimeout); len(failures) != 0 || l.Failed() != 1 {
			t.Errorf("of %d failures, these count: %v; want one that does not count", l.Failed(), failures)
		}
		if failures := l.FailuresDuring(oneTimeout); len(failures) != 1 {
			t.Errorf("got %v, want the request that began after the recovery", failures)
		}
	})
}
