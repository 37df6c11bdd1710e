package lifecycle

import (
	"context"
	"fmt"
	"maps"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/load"
)

const (
	// dataPrefix has the keys of the model.
	dataPrefix = "data/"
	// revisionLimit is the first revision that clients with 14 significant digits, such as Lua programs, would round.
	revisionLimit = 100_000_000_000_000
)

// keyspace has keys with their values, revisions, versions and leases.
type keyspace map[string]history.Event

// keyRange returns the range of a prefix, and of all keys for an empty prefix.
func keyRange(prefix string) (key, end []byte) {
	if prefix == "" {
		return []byte{0}, []byte{0}
	}
	return []byte(prefix), []byte(clientv3.GetPrefixRangeEnd(prefix))
}

// read returns the keys below a prefix at a revision, or at the current revision for 0. The read is linearizable.
func (r *run) read(m *machine, prefix string, revision int64) keyspace {
	keys := keyspace{}
	r.eventually(Available, fmt.Sprintf("%s returns the prefix %q at revision %d", m, prefix, revision), func(ctx context.Context) error {
		key, end := keyRange(prefix)
		response, err := m.admin.Range(ctx, &pb.RangeRequest{Key: key, RangeEnd: end, Revision: revision})
		for _, kv := range response.GetKvs() {
			keys[string(kv.Key)] = load.EventOf(&mvccpb.Event{Kv: kv})
		}
		return err
	})
	return keys
}

func (r *run) checkData(m *machine) {
	got := map[string]string{}
	for key, e := range r.read(m, dataPrefix, 0) {
		got[key] = e.Value
	}
	if diff := cmp.Diff(r.model.keys, got); diff != "" {
		r.failf(Data, "the keys of %s differ (-model +member):\n%s", m, diff)
	}
}

// checkRestored compares a new cluster with the keys of its source, including the workload's keys. Keys with a lease may have expired
// since, but must not appear or change.
func (r *run) checkRestored(source keyspace) {
	for _, m := range r.members() {
		got, want := r.read(m, "", 0), maps.Clone(source)
		maps.DeleteFunc(want, func(key string, e history.Event) bool {
			_, exists := got[key]
			return e.Lease != 0 && !exists
		})
		if diff := cmp.Diff(want, got); diff != "" {
			r.failf(Data, "the restored keys of %s differ (-source +member):\n%s", m, diff)
		}
	}
}

// checkRevisionsBumped verifies the revision at which a default restore starts.
func (r *run) checkRevisionsBumped() {
	revision := r.status(r.members()[0]).Header.Revision
	if revision <= r.highestRevision {
		r.failf(Revisions, "the restored cluster is at revision %d, but clients have seen revision %d", revision, r.highestRevision)
	}
	if revision >= revisionLimit {
		r.failf(Revisions, "the restored cluster is at revision %d, want less than %d", revision, revisionLimit)
	}
}

// checkWatchable does what a client does whose watch was compacted: it watches again from the compact revision that it was told. The
// events, applied to the keys at that revision, must give the current keys.
func (r *run) checkWatchable(m *machine) {
	first, last := int64(1), r.writeProbe(m)
	events, compacted, err := watchAll(m.admin, first, last)
	if compacted > 0 {
		first = compacted
		events, _, err = watchAll(m.admin, first, last)
	}
	if err != nil {
		r.failf(Watchable, "watch on %s from revision %d: %v", m, first, err)
	}
	replayed := r.read(m, "", first)
	for _, e := range events {
		if replayed[e.Key] = e; e.Deleted {
			delete(replayed, e.Key)
		}
	}
	if diff := cmp.Diff(r.read(m, "", last), replayed); diff != "" {
		r.failf(Watchable, "the events that %s sent for revisions %d to %d do not give its keys (-keys +events):\n%s", m, first, last, diff)
	}
}

// watchAll returns the events of all keys in a range of revisions, or the compact revision if the first one is compacted.
func watchAll(c *connection, first, last int64) (events []history.Event, compacted int64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	stream, err := openWatch(ctx, c, "", first)
	for err == nil {
		var response *pb.WatchResponse
		if response, err = stream.Recv(); response.GetCanceled() {
			return nil, response.CompactRevision, fmt.Errorf("canceled: %v", response)
		}
		for _, e := range response.GetEvents() {
			if e.Kv.ModRevision <= last {
				events = append(events, load.EventOf(e))
			}
		}
		if len(events) > 0 && events[len(events)-1].Revision == last {
			return events, 0, nil
		}
	}
	return nil, 0, err
}

func openWatch(ctx context.Context, c *connection, prefix string, from int64) (pb.Watch_WatchClient, error) {
	stream, err := c.Watch(ctx)
	if err != nil {
		return nil, err
	}
	key, end := keyRange(prefix)
	return stream, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: key, RangeEnd: end, StartRevision: from},
	}})
}
