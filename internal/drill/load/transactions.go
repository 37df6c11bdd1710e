package load

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

const (
	// TransactionSenders is how many ordinary clients send as many requests as all contenders and tellers together, at most.
	TransactionSenders = 4
	// shortPace is the least time between two steps of a contender or a teller.
	shortPace = 100 * time.Millisecond
)

// startTransactions gives each member a contender and a teller.
func (l *Load) startTransactions(ctx context.Context) {
	for i, t := range l.cfg.Targets {
		c := &contender{load: l, client: l.newClientID(), target: t}
		l.requests.Go(func() { c.run(ctx) })
		teller := &teller{load: l, client: l.newClientID(), target: t, rng: l.rng(5, i)}
		l.requests.Go(func() { teller.run(ctx) })
	}
}

// pace is the wait after a step that takes the place of several ordinary requests. The first steps are quick, so that even a short drill
// with a low rate has evidence.
func (l *Load) pace(steps, requests int) time.Duration {
	if steps <= 2 {
		return shortPace
	}
	return max(shortPace, time.Duration(requests)*l.Interval())
}

// commit sends a transaction and fills in its outcome. The response is nil after an error. The caller records the request.
func (l *Load) commit(t Target, op *history.Op, conditions []clientv3.Cmp, then ...clientv3.Op) *clientv3.TxnResponse {
	ctx, cancel := context.WithTimeout(context.Background(), l.probeTimeout())
	defer cancel()
	l.rec.Begin(op)
	response, err := t.Client.Txn(ctx).If(conditions...).Then(then...).Commit()
	if err != nil {
		op.Outcome, op.Error = history.Unknown, err.Error()
		return nil
	}
	op.Member, op.Outcome = l.Responder(t.Name, response.Header), history.OK
	op.Revision, op.Term, op.Applied = response.Header.Revision, response.Header.RaftTerm, response.Succeeded && len(conditions) > 0
	return response
}
