package raftnode

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// A leader that was told to (Config.ExchangeDeadAfter) removes a voter that is dead, and a spare votes in its place. It does not know where the
// members stand: they may be cut off and not dead, and the one that it removes can never come back under its id. So it does so only if all that
// it can see speaks for it.

const (
	// MinExchangeDeadAfter is the shortest time after which a voter counts as dead.
	MinExchangeDeadAfter = 10 * time.Minute
	// exchangeRest is the time between two exchanges.
	exchangeRest = time.Hour
	// spareProof is how long a spare has to have been ready.
	spareProof = 5 * time.Minute
)

// exchange is what speaks for it and against it, on the clock of leases.
type exchange struct {
	term    uint64        // of the leader that has seen what follows
	dead    uint64        // the only voter that is silent, 0 if there is none or there are several
	since   time.Duration // when that began
	removed time.Duration // when a voter was last removed, or may have been: a start and a snapshot leave open how long ago that was
	asked   time.Duration // when a member last asked for entries that its log has lost
	logged  string        // what spoke against it last
	removal *Proposal     // of the last one that was removed
}

func (n *Node) exchangeDead() {
	x, now := &n.exchange, n.live.now()
	if n.cfg.ExchangeDeadAfter == 0 {
		return
	}
	dead := n.live.onlySilentVoter()
	if dead != x.dead || x.term != n.term {
		x.term, x.dead, x.since, x.logged = n.term, dead, now, ""
		if x.removal != nil && x.removal == n.adjusting {
			n.withdraw() // it is there after all
		}
	}
	if dead == 0 || now-x.since < n.cfg.ExchangeDeadAfter || !n.mayAdjust() {
		return
	}
	if against := n.againstExchange(now); against != "" {
		if against != x.logged {
			x.logged = against
			n.logger.Warn("a dead voter is not exchanged: "+against, "member", n.nameOf(dead), "member-id", hex(dead), "silent-for", now-x.since)
		}
		return
	}
	n.logger.Warn("exchanging a dead voter for a spare", "member", n.nameOf(dead), "member-id", hex(dead), "silent-for", now-x.since)
	x.since = now // if it is refused, all has to be proven again
	n.adjust(&apply.Change{Kind: apply.RemoveMember, Member: dead}, "dead member was removed")
	x.removal = n.adjusting
}

// againstExchange says what speaks against an exchange of a voter that has been dead for long enough; "" if nothing.
func (n *Node) againstExchange(now time.Duration) string {
	x := &n.exchange
	switch {
	case now-x.removed < exchangeRest:
		return "a voter was removed, or this leader was started or got a snapshot, less than an hour ago"
	case x.asked > 0 && now-x.asked < n.cfg.ExchangeDeadAfter:
		return "a member has lost entries of its log, and the dead one may have the last copy"
	case n.histories.dispute != "":
		return n.histories.dispute
	case n.cfg.Disturbed != nil && n.cfg.Disturbed():
		return "the faults of a drill are set"
	case !slices.ContainsFunc(n.view.Roster.Seats, func(s apply.Seat) bool { return n.provenSpare(s, now) }):
		return "no spare has been ready for five minutes"
	}
	return ""
}

func (n *Node) provenSpare(s apply.Seat, now time.Duration) bool {
	since, ready := n.readySince[s.Member]
	return s.Aim == apply.AimSpare && !n.mem.voters().Has(s.Member) && ready && now-since >= spareProof
}
