package server

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// A client with one endpoint cannot renew its lease from the closing of the ports until the restart, whatever the stop waits for.
func TestStopKeepsThePortsClosedOnlyBriefly(t *testing.T) {
	all := &pb.RangeRequest{Key: []byte("big/"), RangeEnd: []byte("big0")}
	slowly := func(r *stopRig) pb.KVClient {
		return pb.NewKVClient(dialInMemory(r.t, func(ctx context.Context) (net.Conn, error) {
			c, err := r.listener.Dial(ctx)
			return slowLink{c}, err
		}))
	}
	for name, call := range map[string]func(*stopRig) (any, error){
		"range": func(r *stopRig) (any, error) { return slowly(r).Range(r.t.Context(), all) },
		"range stream": func(r *stopRig) (any, error) {
			stream, err := slowly(r).RangeStream(r.t.Context(), all)
			if err != nil {
				return nil, err
			}
			return receive(stream)
		},
		"unread gateway response": func(r *stopRig) (any, error) {
			resp, err := r.post("/v3/kv/range", `{"key":"YmlnLw==","range_end":"YmlnMA=="}`)
			if err != nil {
				return nil, err
			}
			<-r.t.Context().Done()
			return nil, resp.Body.Close()
		},
		"endless write": func(r *stopRig) (any, error) { return r.kv.Put(r.t.Context(), &pb.PutRequest{Key: []byte("endless")}) },
	} {
		testStop(t, name, func(t *testing.T, r *stopRig) {
			r.storeMegabytes(12)
			lease := r.grant()
			if name == "endless write" {
				r.node.delay = time.Hour
			}
			inBackground(func() (any, error) { return call(r) })
			time.Sleep(time.Second)
			synctest.Wait()
			r.node.delay = 0

			endsWithin, lastRenewal := r.beginStop(), time.Now()
			for ; renewOnNewConnection(r, lease) == nil; time.Sleep(100 * time.Millisecond) {
				lastRenewal = time.Now()
			}
			endsWithin(r.api.cfg.requestTimeout())
			if gap := time.Since(lastRenewal); gap > 2*time.Second {
				t.Errorf("the last renewal was %v before the member stopped", gap)
			}
		})
	}
}

func renewOnNewConnection(r *stopRig, lease int64) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), testkit.Timeout)
	defer cancel()
	stream, err := pb.NewLeaseClient(dialInMemory(r.t, r.listener.Dial)).LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	return renewOnce(stream, lease)
}
