package watchstream

import (
	"context"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/watch"
)

// Run wakes the streams whose user's rights change, until ctx ends.
func (w *Server) Run(ctx context.Context) {
	var previous *auth.State
	for {
		change := w.Node.UsersChange() // before the users are read, so that no change is missed
		current := w.Authorizer.Node.Users()
		for _, stream := range w.open.Range {
			if s := stream.(*openStream); current != nil && len(s.recheck) == 0 && !authz.SameRights(s.user, previous, current) {
				s.recheck <- struct{}{} // there is no other sender
			}
		}
		previous = current
		select {
		case <-change:
		case <-ctx.Done():
			return
		}
	}
}

// denied returns the watchers that have lost their permission, by ID.
func (s *watchStream) denied(ctx context.Context, watchers []watch.Position) map[int64]watch.Spec {
	denied := map[int64]watch.Spec{}
	for _, p := range watchers {
		if !s.Authorizer.RecheckWatch(ctx, &p.Spec) {
			denied[p.ID] = p.Spec
		}
	}
	return denied
}

// withholdDenied revokes the due watchers that have lost their permission, and removes their responses from a batch.
func (s *watchStream) withholdDenied(ctx context.Context, work *watch.Work, b *encodedBatch) error {
	denied := map[int64]watch.Spec{}
	for i := range work.Due {
		if d := &work.Due[i]; !s.Authorizer.RecheckWatch(ctx, &d.Spec) {
			denied[d.ID] = d.Spec
		}
	}
	if len(denied) > 0 {
		b.responses = slices.DeleteFunc(b.responses, func(r encodedResponse) bool {
			_, found := denied[r.id]
			return found && r.cancelReason == "" || r.id == watch.NoWatcher
		})
		if work.Progress { // it must follow the cancellations, or it would cover the withheld events
			defer s.feed.post(s.feed.stream.AskProgress)
		}
	}
	return s.revoke(ctx, denied)
}

// revoke cancels watchers. If no other watcher would remain, it ends the stream instead: clientv3 hides the reason of a cancellation, but
// reports why it cannot resume a watch.
func (s *watchStream) revoke(ctx context.Context, denied map[int64]watch.Spec) error {
	for _, spec := range denied {
		s.Authorizer.WatchRevoked(ctx, &spec)
	}
	if err := s.Authorizer.RecheckStream(ctx); err != nil || len(denied) == 0 {
		return err
	}
	if !slices.ContainsFunc(s.feed.watchers(ctx), func(p watch.Position) bool { return s.Authorizer.RecheckWatch(ctx, &p.Spec) }) {
		return authz.ErrWithdrawn
	}
	for id, spec := range denied {
		s.feed.post(func() { s.feed.stream.Revoke(id, spec, rpctypes.ErrGRPCPermissionDenied) })
	}
	return nil
}
