package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/server/compactor"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// What a member does about the history of keys without being asked: it compacts, if its settings say so, and it warns before
// history fills the quota. Only the leader acts.

func (s *Server) compactor() *compactor.Compactor {
	keep, err := compactor.ParseRetention(s.cfg.AutoCompactionMode, s.cfg.AutoCompactionRetention)
	if err != nil {
		panic(err) // Open has validated it
	}
	return compactor.New(compacted{s.api}, keep, s.logger.Named("compactor"))
}

// leads reports whether this member is the leader.
func (a *api) leads() bool { return a.node.Status().Leader == a.header.memberID }

// compacted is the member as its compactor sees it.
type compacted struct{ *api }

func (c compacted) Leads() bool { return c.leads() }

func (c compacted) Revision() int64 {
	if v := c.node.View(); v != nil {
		return v.KV.Revision()
	}
	return 0
}

func (c compacted) Compact(ctx context.Context, revision int64) error {
	request := &pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: revision}}
	_, err := c.propose(asMember(ctx), request, &c.metrics.Compaction)
	if errors.Is(err, mvcc.ErrCompacted) {
		return nil
	}
	return err
}

const (
	fullnessCheck   = time.Minute
	fullnessWarning = time.Hour // between two warnings
)

// warnOfFullness says in the log, every hour, that the quota will be reached, while there is time to do something about it. It is
// no problem of this member, so Status does not have it.
func (a *api) warnOfFullness(ctx context.Context) {
	ticker := time.NewTicker(fullnessCheck)
	defer ticker.Stop()
	var last time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		v := a.node.View()
		if v == nil || !a.leads() || !a.limits.fillingUp(v.KV.LiveBytes()) || !last.IsZero() && time.Since(last) < fullnessWarning {
			continue
		}
		last = time.Now()
		a.logger.Warn("the store is approaching its quota, above which writes are rejected: "+a.limits.roomAdvice(v), "live-bytes",
			v.KV.LiveBytes(), "of-these-old-revisions", v.KV.HistoryBytes(), "quota-backend-bytes", a.limits.QuotaBytes)
	}
}

// fillingUp reports whether four fifths of the quota are taken.
func (l Limits) fillingUp(live int64) bool { return l.QuotaBytes > 0 && live >= l.QuotaBytes/5*4 }

// roomAdvice says how to get room. To compact only helps where much of the store is history.
func (l Limits) roomAdvice(v *apply.View) string {
	if l.fillingUp(v.KV.LiveBytes() - v.KV.HistoryBytes()) {
		return "delete keys and compact, or raise --quota-backend-bytes on all members"
	}
	return fmt.Sprintf("remove old revisions with `quorumctl compaction %d`, or regularly with --auto-compaction-retention", v.KV.Revision())
}
