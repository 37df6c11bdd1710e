package raftnode

import (
	"time"

	"github.com/quorumkv/quorumkv/raftnode/internal/placement"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const placementInterval = 250 * time.Millisecond

// placer runs the policy of package placement: it publishes this member's report, and starts the transfers that the policy chooses.
type placer struct {
	*replica
	host     placerHost
	policy   *placement.Policy
	progress *progressMonitor

	ran  time.Duration
	held bool // as last logged

	// A candidate must have stored the older of two samples of the commit index.
	olderCommit, newerCommit uint64
	sampled                  time.Duration
}

// placerHost is what the placer needs from the node.
type placerHost interface {
	startTransfer(target uint64, done func(error))
	transferring() bool
}

// PeerPinged takes a peer's response to a ping. The report is nil if the peer runs an older build.
func (n *Node) PeerPinged(id uint64, roundTrip time.Duration, report *peerpb.Report) {
	n.meter.Pinged(n.env.Clock.Now(), id, roundTrip, report)
}

// tick takes the status that the node has published last.
func (p *placer) tick(now time.Duration, s *Status) {
	if p.cfg.Report == nil || now-p.ran < placementInterval {
		return
	}
	p.ran = now
	if now-p.sampled >= impairedElections*p.cfg.electionTimeout() {
		p.olderCommit, p.newerCommit, p.sampled = p.newerCommit, s.Commit, now
	}
	p.cfg.Report(p.policy.Observe(now, placement.State{
		Leader: s.Leader, Term: s.Term, Voters: p.mem.voters(),
		CanLead: s.Ready && s.DiskStall == 0 && !s.LowOnSpace && s.Damage == "" && !p.progress.appliesLate(),
		KeepsUp: func(id uint64) bool {
			return !p.progress.leftBehind(id, s.Term) && p.progress.replicating[id].index >= p.olderCommit
		},
	}))
	held := p.leads() && p.policy.Held(now)
	if held && !p.held {
		p.logger.Info("leadership was moved here manually: it stays even if this member is slow", "for", placement.ManualHold)
	}
	p.held = held
	if p.cfg.ManualPlacement || !p.leads() || !s.Ready || p.host.transferring() || !p.view.Settled() {
		return
	}
	if target, why := p.policy.Choose(now); target != 0 {
		p.logger.Warn("another member is a better leader", "member", p.nameOf(target), "reason", string(why))
		p.host.startTransfer(target, func(err error) {
			if err != nil {
				p.policy.Failed(p.env.Clock.Now(), target)
			}
		})
	}
}
