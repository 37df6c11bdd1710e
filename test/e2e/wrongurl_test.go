package e2e

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestWrongURL adds a voter with a URL where nobody listens, by the same calls of the same client to etcd and to QuorumKV. etcd counts the new
// member at once: a cluster of one is lost, and a cluster of three is one failure from it. QuorumKV counts it once it is ready, which is never.
func TestWrongURL(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t) // it starts both
	type outcome struct {
		writes  bool // after the mistake
		failure bool // writes go on although a member fails, too
		mended  bool // the wrong member can be removed after all of that
	}
	for _, tt := range []struct {
		nodes          int
		etcd, quorumKV outcome
	}{
		{1, outcome{}, outcome{writes: true, mended: true}},
		{2, outcome{writes: true}, outcome{writes: true}}, // two members never survive a failure
		{3, outcome{writes: true}, outcome{writes: true, failure: true, mended: true}},
	} {
		for _, side := range []struct {
			program cluster.Program
			want    outcome
		}{{cluster.Etcd(t), tt.etcd}, {cluster.QuorumKV(t), tt.quorumKV}} {
			t.Run(fmt.Sprintf("%s of %d", side.program.Name, tt.nodes), func(t *testing.T) {
				t.Parallel() // most of it is waiting for etcd
				c := cluster.Start(t, cluster.Config{Nodes: tt.nodes, Program: side.program})
				client := c.Client()
				wrong := addNobody(t, client, fmt.Sprintf("http://127.0.0.1:%d", cluster.ReservePort(t)))

				var got outcome
				got.writes = succeeds(t, side.want.writes, func(ctx context.Context) error {
					_, err := client.Put(ctx, "after", "the mistake")
					return err
				})
				if tt.nodes > 1 {
					c.Nodes[c.Followers()[0]].Kill()
					got.failure = succeeds(t, side.want.failure, func(ctx context.Context) error {
						_, err := client.Put(ctx, "after", "the failure")
						return err
					})
				}
				got.mended = succeeds(t, side.want.mended, func(ctx context.Context) error {
					_, err := client.MemberRemove(ctx, wrong)
					if errors.Is(err, rpctypes.ErrMemberNotFound) { // an attempt before was carried out and not answered in time
						return nil
					}
					return err
				})
				if got != side.want {
					t.Errorf("%+v, want %+v", got, side.want)
				}
			})
		}
	}
}

// addNobody adds a voter at a URL, and returns its id. etcd refuses that until its members have been connected for five seconds.
func addNobody(t *testing.T, client *clientv3.Client, url string) uint64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), memberPatience)
	defer cancel()
	for {
		added, err := client.MemberAdd(ctx, []string{url})
		if err == nil {
			return added.Member.ID
		}
		if !errors.Is(err, rpctypes.ErrUnhealthy) {
			t.Fatalf("add %s: %v", url, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// hopeless is how long a call is tried that should not succeed: a cluster with a quorum has a leader several times in that time.
const hopeless = 5 * time.Second

// succeeds repeats a call until it succeeds. What should not succeed is given up earlier.
func succeeds(t *testing.T, expected bool, call func(context.Context) error) bool {
	t.Helper()
	patience := hopeless
	if expected {
		patience = memberPatience
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for {
		attempt, end := context.WithTimeout(ctx, 2*time.Second)
		err := call(attempt)
		end()
		if err == nil {
			return true
		}
		if ctx.Err() != nil {
			return false
		}
		time.Sleep(20 * time.Millisecond)
	}
}
