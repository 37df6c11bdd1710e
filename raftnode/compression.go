package raftnode

import (
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// restoredIndex is the index after which the log of a cluster begins that was restored from a snapshot.
	restoredIndex = 2
	// compressionRetry is the pause between two attempts to enable compression.
	compressionRetry = time.Second
)

// initialCompression enables compression in a new cluster (Config.InitialCompression).
//
// The first state cannot have the level of compression, because every initial member creates that state by itself, and 0.5.0 creates it
// without. So a member proposes the operator's command, once it has seen every member, including itself, start with the cluster's empty
// log. A member that already has entries when it is first seen may belong to a cluster from before compression, which keeps its format
// until an operator changes it.
//
// None of this is durable. If all members restart before the last initial member has started, compression stays disabled.
type initialCompression struct {
	*replica
	host  interface{ Propose(*Proposal) }
	peers interface {
		Announced(member uint64) (peerpb.Hello, bool)
	}

	base      uint64          // the index after which the cluster's log begins; 0 if there is nothing to do
	sawEmpty  map[uint64]bool // the members that were seen to start with an empty log
	proposing bool
	retryAt   time.Duration
}

// newInitialCompression must be called after the log has been opened.
func newInitialCompression(n *Node) *initialCompression {
	c := &initialCompression{replica: &n.replica, host: n, peers: n.door, sawEmpty: map[uint64]bool{}}
	base := n.core.Base().Index
	// A recovered cluster also begins with an empty log, at a later index. It continues an existing cluster, and keeps that one's setting.
	isFirst := base == initialIndex || base == restoredIndex || base == n.cfg.TakeoverIndex
	if n.cfg.InitialCompression && isFirst && base == n.core.LastDurable().Index && n.repair == nil {
		c.base = base
	}
	return c
}

// advance proposes the command as soon as it may. It is called in every turn.
func (c *initialCompression) advance() {
	if c.base == 0 || c.view == nil {
		return
	}
	if c.view.Compresses() {
		c.base = 0
		return
	}
	if !c.allNew() || c.leader == 0 || c.proposing || c.env.Clock.Now() < c.retryAt {
		return
	}
	c.proposing = true
	c.host.Propose(&Proposal{Request: apply.EnableCompressionRequest(), Done: func(_ apply.Response, err error) {
		c.proposing, c.retryAt = false, c.env.Clock.Now()+compressionRetry
		if err != nil && !c.stopped {
			c.logger.Debug("failed to enable compression; will retry", "error", err)
		}
	}})
}

// allNew reports whether every member was seen to start with an empty log. It gives up when that can no longer become true.
func (c *initialCompression) allNew() bool {
	if len(c.view.Roster.Removed) > 0 {
		c.giveUp("a member was removed before all initial members had connected")
		return false
	}
	all := true
	for _, m := range c.view.Members {
		hello, announced := c.peers.Announced(m.ID)
		switch {
		case m.ID == c.self.Member:
		case !announced:
			all = false
		case hello.Last <= c.base && !hello.Repairing:
			c.sawEmpty[m.ID] = true
		case !c.sawEmpty[m.ID]:
			c.giveUp("member " + c.nameOf(m.ID) + " has restarted since the bootstrap, and may have run a version without compression")
			return false
		}
	}
	return all
}

func (c *initialCompression) giveUp(reason string) {
	c.base = 0
	c.logger.Info("this member does not enable compression; check with: quorumctl compression status", "reason", reason)
}
