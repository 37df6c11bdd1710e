package workload

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/load"
)

// endless is a last revision that excludes no change from the checks.
const endless = math.MaxInt64 - 1

// CheckWriteOnce runs the drills' checker on requests that put each key at most once. The stored keys are then the store's whole
// history, even after a compaction. The result is empty if all guarantees held.
func CheckWriteOnce(ops []history.Op, watches []history.Watch, stored []*mvccpb.KeyValue) (violations []string) {
	h := &history.History{Ops: ops, Watches: watches, Last: endless}
	for _, kv := range stored {
		h.Truth = append(h.Truth, load.EventOf(&mvccpb.Event{Kv: kv}))
	}
	slices.SortFunc(h.Truth, func(a, b history.Event) int { return cmp.Compare(a.Revision, b.Revision) })
	for _, v := range check.All(h).Violations {
		violations = append(violations, fmt.Sprintf("%s: %q", v.Promise, v.Text))
	}
	return violations
}

// Judge checks all requests against a complete dump of the writers' keys. No load may run.
func (l *Ledger) Judge(dump []*mvccpb.KeyValue) []string { return CheckWriteOnce(l.ops, nil, dump) }

// dumpPage bounds one answer.
const dumpPage = 10_000

// Dump reads all writers' keys at one revision from one node. Serializable, so that it is that node's own copy.
func Dump(ctx context.Context, client KV, revision int64) ([]*mvccpb.KeyValue, error) {
	var all []*mvccpb.KeyValue
	from := "w"
	for {
		page, err := client.Get(ctx, from, clientv3.WithRange("x"), clientv3.WithRev(revision),
			clientv3.WithLimit(dumpPage), clientv3.WithSerializable())
		if err != nil {
			return nil, fmt.Errorf("dump from %q at revision %d: %w", from, revision, err)
		}
		all = append(all, page.Kvs...)
		if !page.More {
			return all, nil
		}
		from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
}
