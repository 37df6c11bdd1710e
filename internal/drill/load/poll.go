package load

import (
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// OtherCluster returns the ID of a cluster that has replaced the original one on a target, as after a restore, or 0.
func (l *Load) OtherCluster() uint64 { return l.otherCluster.Load() }

// Responder returns the name of the member that has sent a response, and calls Config.Misrouted if another member was asked. An unknown ID
// belongs to the successor of the member that was asked, after a replacement or a restore.
func (l *Load) Responder(asked string, header *pb.ResponseHeader) string {
	for _, t := range l.cfg.Targets {
		if t.ID == 0 || t.ID != header.MemberId {
			continue
		}
		if t.Name != asked && l.cfg.Misrouted != nil {
			l.cfg.Misrouted(fmt.Errorf("%s responded at the endpoint of %s", t.Name, asked))
		}
		return t.Name
	}
	return asked
}

// poll asks a member for its status, again and again.
func (l *Load) poll(ctx context.Context, t Target) {
	for {
		request, cancel := context.WithTimeout(ctx, l.probeTimeout())
		p := history.Poll{Member: t.Name}
		r, err := pb.NewMaintenanceClient(t.Client.ActiveConnection()).Status(request, &pb.StatusRequest{}) // clientv3 would dial again
		cancel()
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			p.Error = err.Error()
		} else {
			p = l.pollOf(t.Name, (*clientv3.StatusResponse)(r))
		}
		l.rec.Poll(p)
		if !wait(ctx, max(pollEvery, l.Interval())) {
			return
		}
	}
}

// pollOf is the history's form of a status.
func (l *Load) pollOf(member string, r *clientv3.StatusResponse) history.Poll {
	if responder := l.Responder(member, r.Header); responder != member {
		return history.Poll{Member: member, Error: responder + " responded instead"}
	}
	p := history.Poll{
		Member: member, ID: r.Header.MemberId, Leader: r.Leader, Term: r.RaftTerm, Applied: r.RaftAppliedIndex, Learner: r.IsLearner,
	}
	if l.cfg.Cluster != 0 && r.Header.ClusterId != l.cfg.Cluster {
		p.Term = 0
		l.otherCluster.Store(r.Header.ClusterId)
	}
	return p
}
