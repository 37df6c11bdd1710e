package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/load"
)

// finalAttempts is how often the drill chooses a final revision, if compactions keep removing it.
const finalAttempts = 10

// replica is a member's state at the final revision.
type replica struct {
	keys []history.Event // nil if they could not be read
	hash history.Hash    // valid without an error
	err  error
}

// readFinalState writes the drill's last change, and records the members' keys and hashes at that revision.
func (r *run) readFinalState(ctx context.Context) (last int64, err error) {
	replicas := make([]replica, len(r.members))
	for range finalAttempts {
		if last, err = r.mark(ctx); err != nil {
			return 0, err
		}
		r.onAllMembers(func(i int) { replicas[i] = r.readReplica(ctx, i, last) })
		if !metCompaction(replicas) {
			break
		}
	}
	r.rec.Edit(func(h *history.History) {
		h.Dumps = map[string][]history.Event{}
		for i, s := range replicas {
			if s.keys == nil {
				r.note("The keys of %s could not be read at the end of the drill: %v.", r.name(i), s.err)
				continue
			}
			h.Dumps[r.name(i)] = s.keys
			if s.err != nil {
				r.note("The hash of %s could not be read: %v.", r.name(i), s.err)
				continue
			}
			h.Hashes = append(h.Hashes, s.hash)
		}
	})
	return last, nil
}

// metCompaction reports whether a compaction has removed the final revision, or has reached only some members before they computed their hashes.
func metCompaction(replicas []replica) bool {
	compacted := map[int64]bool{}
	for _, s := range replicas {
		if errors.Is(s.err, rpctypes.ErrCompacted) {
			return true
		}
		if s.err == nil {
			compacted[s.hash.Compact] = true
		}
	}
	return len(compacted) > 1
}

func (r *run) onAllMembers(f func(member int)) {
	var calls sync.WaitGroup
	for i := range r.members {
		calls.Go(func() { f(i) })
	}
	calls.Wait()
}

// readReplica waits until a member has applied a revision, and reads its state there.
func (r *run) readReplica(ctx context.Context, i int, at int64) replica {
	limit := askLimit
	if slices.Contains(r.serving, i) {
		limit = finishLimit
	}
	ctx, cancel := context.WithTimeout(ctx, r.scaled(limit))
	defer cancel()
	read := func() (*clientv3.GetResponse, error) {
		return r.client(i).Get(ctx, r.prefix, clientv3.WithPrefix(), clientv3.WithRev(at), clientv3.WithSerializable())
	}
	got, err := read()
	for errors.Is(err, rpctypes.ErrFutureRev) {
		_ = pass(ctx, lookEvery) // the next read reports the end of ctx
		got, err = read()
	}
	if err != nil {
		return replica{err: err}
	}
	if responder := r.load.Responder(r.name(i), got.Header); responder != r.name(i) {
		return replica{err: fmt.Errorf("%s responded instead", responder)}
	}
	keys := []history.Event{}
	for _, kv := range got.Kvs {
		keys = append(keys, load.EventOf(&mvccpb.Event{Kv: kv}))
	}
	hash, err := r.maintenance(i).HashKV(ctx, "", at)
	if err != nil {
		return replica{keys: keys, err: err}
	}
	return replica{keys: keys, hash: history.Hash{Member: r.name(i), Revision: at, Compact: hash.CompactRevision, Hash: hash.Hash}}
}

// receiptPrefix is "" with built-in faults, which restore nothing and have to test plain puts and deletes.
func (r *run) receiptPrefix() string {
	if !r.external() {
		return ""
	}
	return r.outerPrefix() + "-receipts/"
}

// readReceipts records the receipts from the first member that returns them.
func (r *run) readReceipts(ctx context.Context, h *history.History) (err error) {
	if r.receiptPrefix() == "" {
		return nil
	}
	for _, i := range slices.Concat(r.serving, r.others(r.serving...)) {
		reading, cancel := context.WithTimeout(ctx, r.scaled(finishLimit))
		h.Receipts, err = load.ReadReceipts(reading, r.client(i), r.receiptPrefix())
		cancel()
		if err == nil {
			break
		}
	}
	return err
}
