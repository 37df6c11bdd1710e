package load

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// OtherCluster returns the ID of a cluster that has replaced the original one on a target, as after a restore, or 0.
func (l *Load) OtherCluster() uint64 { return l.otherCluster.Load() }

// poll asks a member for its status, again and again.
func (l *Load) poll(ctx context.Context, t Target) {
	for {
		request, cancel := context.WithTimeout(ctx, pollTimeout)
		p := history.Poll{Member: t.Name}
		r, err := t.Client.Status(request, t.Client.Endpoints()[0])
		cancel()
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			p.Error = err.Error()
		} else {
			p = l.pollOf(t.Name, r)
		}
		l.rec.Poll(p)
		if !wait(ctx, pollEvery) {
			return
		}
	}
}

// pollOf is the history's form of a status.
func (l *Load) pollOf(member string, r *clientv3.StatusResponse) history.Poll {
	p := history.Poll{
		Member: member, ID: r.Header.MemberId, Leader: r.Leader, Term: r.RaftTerm, Applied: r.RaftAppliedIndex, Learner: r.IsLearner,
	}
	if l.cfg.Cluster != 0 && r.Header.ClusterId != l.cfg.Cluster {
		p.Term = 0
		l.otherCluster.Store(r.Header.ClusterId)
	}
	return p
}
