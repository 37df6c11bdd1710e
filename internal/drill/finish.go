package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/history"
)

const (
	// finishLimit is how long the last write may take.
	finishLimit = 30 * time.Second
	// cleanLimit is how long the keys and leases of the drill may take to go.
	cleanLimit = 10 * time.Second
)

// finish ends the load and reads what the store says happened: from here on nothing is written.
func (r *run) finish(ctx context.Context) {
	r.show.phase("waiting for the last responses")
	if now := r.rec.Now(); now < r.recoverBy && r.misrouted.Load() == nil {
		_ = r.awaitWell(ctx, now, r.recoverBy-now) // Ctrl-C ends this wait, and the next one notes a failure
	}
	ctx, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	defer giveUp()
	go func() {
		select {
		case <-r.options.Hurry:
			giveUp()
		case <-ctx.Done():
		}
	}()
	r.serving = r.servingMembers(ctx) // under load, or the wait would count as a pause
	if len(r.serving) < len(r.members) {
		r.note("Not all members had recovered at the end of the drill.")
	} else if r.external() {
		r.allEnded()
	}
	r.show.change(func(p *Progress) { p.LoadEnded = true }, "")
	r.stopRequests()
	if other := r.load.OtherCluster(); other != 0 {
		r.note("The cluster ID changed from %x to %x during the drill, as it does in a restore. The leaders of the new cluster were not checked.",
			r.clusterID, other)
	}
	r.show.phase("reading the history")
	last, err := r.readFinalState(ctx)
	if err != nil {
		r.note("The last write was not acknowledged, so the final revision of the history is unknown: %v.", err)
		r.load.Stop()
		return
	}
	var current []string // the members that have served the final revision
	r.rec.Edit(func(h *history.History) { current = slices.Collect(maps.Keys(h.Dumps)) })
	r.load.AwaitWatchers(ctx, last, r.scaled(10*time.Second), current)
	r.load.Stop()
	if err := r.truth(ctx, r.rec.History(), last); err != nil {
		r.note("The history could not be read: %v.", err)
	}
	if err := r.readReceipts(ctx, r.rec.History()); err != nil {
		r.note("The receipts of the writes could not be read: %v.", err)
	}
}

// servingMembers returns the members that have recovered, after a last wait.
func (r *run) servingMembers(ctx context.Context) []int {
	since, serves := r.rec.Now(), make([]bool, len(r.members))
	r.onAllMembers(func(i int) {
		if !slices.Contains(r.unrecovered, r.name(i)) {
			serves[i] = r.awaitServing(ctx, i, since, r.scaled(healLimit)) == nil
		}
	})
	return slices.DeleteFunc(r.others(), func(i int) bool { return !serves[i] })
}

// claims reads what the logs of our own processes say about leaders.
func (r *run) claims() {
	if r.cluster.Processes() == nil {
		return
	}
	for i, m := range r.members {
		claims, err := readClaims(r.cluster.Processes().Log(i))
		if err != nil {
			r.note("The server log of %s could not be read: %v.", m.Name, err)
		}
		for k := range claims {
			claims[k].Member = m.Name
		}
		r.rec.Edit(func(h *history.History) { h.Claims = append(h.Claims, claims...) })
	}
}

func readClaims(path string) ([]history.Claim, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return check.Leaders(f)
}

// mark writes the last change of the drill, as often as it takes, and returns its revision.
func (r *run) mark(ctx context.Context) (revision int64, err error) {
	ctx, stop := context.WithTimeout(ctx, r.scaled(finishLimit))
	defer stop()
	key, leader := r.prefix+"end", max(0, r.leads(-1))
	for n := 1; pass(ctx, lookEvery) == nil; n++ {
		i := (leader + n - 1) % len(r.members)
		op := &history.Op{Member: r.members[i].Name, Kind: history.Put, Key: key}
		asking, cancel := context.WithTimeout(ctx, r.scaled(askLimit))
		r.rec.Begin(op)
		op.Value = fmt.Sprint("end-", op.ID)
		var put *clientv3.PutResponse
		put, err = r.client(i).Put(asking, op.Key, op.Value)
		cancel()
		op.Outcome = history.Unknown
		if err == nil {
			op.Member = r.load.Responder(op.Member, put.Header)
			op.Outcome, op.Revision, op.Term = history.OK, put.Header.Revision, put.Header.RaftTerm
		} else {
			op.Error = err.Error()
		}
		r.rec.End(op)
		if err == nil {
			return op.Revision, nil
		}
	}
	return 0, cmp.Or(err, ctx.Err())
}

// cleanUp removes what the drill wrote. Leases end by themselves where this fails.
func (r *run) cleanUp(leases []history.Lease) {
	r.show.phase("cleaning up")
	ctx, cancel := context.WithTimeout(context.Background(), r.scaled(cleanLimit))
	defer cancel()
	prefix, leader := r.outerPrefix(), max(0, r.leads(-1))
	var err error
	for n := 0; n < 2*len(r.members) && ctx.Err() == nil; n++ {
		asking, stop := context.WithTimeout(ctx, r.scaled(askLimit))
		_, err = r.client((leader+n)%len(r.members)).Delete(asking, prefix, clientv3.WithPrefix())
		stop()
		if err == nil {
			break
		}
	}
	if err != nil {
		r.note("The drill's keys could not be removed: %v. Their prefix is %s.", err, prefix)
	}
	for _, l := range slices.Backward(leases) {
		if err != nil || ctx.Err() != nil {
			return
		}
		asking, stop := context.WithTimeout(ctx, r.scaled(askLimit))
		_, revokeErr := r.client(leader).Revoke(asking, clientv3.LeaseID(l.ID))
		stop()
		if revokeErr != nil && !errors.Is(revokeErr, rpctypes.ErrLeaseNotFound) {
			return // the others end by themselves as well
		}
	}
}
