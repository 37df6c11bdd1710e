package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/transport"
)

const (
	pollInterval = 250 * time.Millisecond
	// reminderInterval is how often an unchanged reason for waiting is logged again.
	reminderInterval = 30 * time.Second
)

// switchOffered takes over etcd's data, or finishes a restore.
func (p *preparation) switchOffered(ctx context.Context) error {
	p.Publish(Status{Waiting: "this member is reading etcd's files"})
	unlock, err := p.lockEtcd(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	stored, err := p.disk.undo()
	if err != nil {
		return err
	}
	layout, err := datadir.Inspect(p.Files)
	if err != nil {
		return err
	}
	staged := layout == datadir.Switching // undo has put back etcd's files, if there are any
	var from source
	if staged {
		from = stagedSource{*stored}
	} else {
		dir, err := p.openChecked()
		if err != nil {
			return err
		}
		defer dir.Close()
		from = etcdSource{dir: dir, p: p, ctx: ctx}
	}
	a, err := p.disk.begin(from, stored)
	if err != nil {
		return err
	}
	switch {
	case p.Force:
		err = p.forceOffered(ctx, a)
	case len(a.offer.Voters) == 1:
		err = p.switchAlone(ctx, a)
	default:
		return p.agree(ctx, a)
	}
	if err != nil && !staged && !a.converted {
		return errors.Join(err, p.disk.discard())
	}
	return err
}

// switchAlone takes over the only voter.
func (p *preparation) switchAlone(ctx context.Context, a *attempt) error {
	if err := p.checkAlone(ctx); err != nil {
		return err
	}
	return a.decideAlone(p.alone(a.offer.voter(a.offer.MemberID)), false)
}

// checkAlone fails if the only voter would run beside the other members of --initial-cluster.
func (p *preparation) checkAlone(ctx context.Context) error {
	replies := poll(ctx, p.Prober, p.Others, probeTimeout)
	if i := slices.IndexFunc(replies, reply.mayBeMember); i >= 0 {
		return fmt.Errorf("%w: %s holds a single-member cluster, but --initial-cluster names other members, and %s. To join them, %s. "+
			"To run a separate cluster, correct --initial-cluster%s", ErrRefused, p.DataDir, replies[i], rejoinAdvice, adviceFor(replies[i]))
	}
	return ctx.Err() // an interrupted poll proves nothing
}

// alone returns this member as the only voter of a new cluster, at the peer URLs in its flags. Loopback URLs are the default, so they do
// not replace others.
func (p *preparation) alone(self apply.Member) apply.Member {
	remote := func(url string) bool { return !transport.Near(url) }
	if slices.ContainsFunc(p.PeerURLs, remote) || !slices.ContainsFunc(self.PeerURLs, remote) {
		self.PeerURLs = p.PeerURLs
	}
	self.Name, self.Learner = p.Name, false
	return self
}

// agree polls the other voters until the directory is switched.
func (p *preparation) agree(ctx context.Context, a *attempt) error {
	p.logOffer(a.offer, a.offer)
	logged := map[uint64]uint64{} // the incarnation of each member's latest offer
	var reason string
	var since time.Time
	a.publish = p.Publish
	p.Publish(a.status())
	for {
		replies := poll(ctx, p.Prober, a.offer.peers(), probeTimeout)
		if err := ctx.Err(); err != nil {
			return err
		}
		for _, r := range replies {
			if r.Offer != nil && logged[r.peer.ID] != r.Offer.Incarnation {
				logged[r.peer.ID] = r.Offer.Incarnation
				p.logOffer(a.offer, *r.Offer)
			}
		}
		err := a.step(replies)
		if errors.Is(err, errPollAgain) {
			continue
		}
		w, ok := errors.AsType[waiting](err)
		if !ok {
			if err != nil && !errors.Is(err, context.Canceled) {
				p.announceFailure(ctx, a, err)
			}
			return err
		}
		p.Publish(a.status())
		if w.Error() != reason || time.Since(since) > reminderInterval {
			reason, since = w.Error(), time.Now()
			if w.conflict {
				p.Logger.Error("the takeover is refused, and waits for the cause to be fixed", "reason", reason)
			} else {
				p.Logger.Info("waiting to take over: all voters must run QuorumKV and reach each other's peer URLs", "reason", reason)
			}
		}
		if err := sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// announceFailure gives the other voters a few polls to learn why this member exits. They show the reason if this member is the winner.
func (p *preparation) announceFailure(ctx context.Context, a *attempt, cause error) {
	a.refusal = fmt.Sprintf("%s exits: %v", nameOf(a.offer.voter(a.offer.MemberID)), cause)
	a.reason, a.accepted = a.refusal, nil
	p.Publish(a.status())
	_ = sleep(ctx, 4*pollInterval) // the cause matters more than an interruption
}

func (p *preparation) logOffer(own, o Offer) {
	p.Logger.Info("takeover offer", "member", nameOf(own.voter(o.MemberID)), "last-term", o.Last.Term, "last-index", o.Last.Index,
		"commit-index", o.Commit.Index, "restored", o.RestoreHash != "")
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
