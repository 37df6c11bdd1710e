package raftnode

import (
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
)

const (
	// restoredIndex is the index after which the log of a cluster begins that was restored from a snapshot.
	restoredIndex = 2
	// compressionRetry is the pause between two attempts to enable compression.
	compressionRetry = time.Second
)

// initialCompression enables compression in a new cluster (Config.InitialCompression).
//
// The first state cannot have the level of compression, because every initial member creates that state by itself, and some may run an older
// build. So a member proposes the operator's command, once it knows that
//
//   - the cluster is new: this process started with the cluster's empty log, and found the first leader still in office. An initial member
//     that starts for the first time after its cluster has been upgraded finds a later leader, because an upgrade restarts the first one.
//   - all members support compression. One that does not ends the attempt, so that upgrading it later enables nothing.
//
// None of this is durable. If all members restart before the last initial member has started, compression stays disabled.
type initialCompression struct {
	*replica
	host  interface{ Propose(*Proposal) }
	peers interface {
		Announced(member uint64) (level int, ok bool)
	}

	first     uint64 // the index of the cluster's first entry; 0 if there is nothing to do
	isNew     bool   // the leader that wrote that entry was seen in office
	proposing bool
	retryAt   time.Duration
}

// newInitialCompression must be called after the log has been opened.
func newInitialCompression(n *Node) *initialCompression {
	c := &initialCompression{replica: &n.replica, host: n, peers: n.door}
	base := n.mem.baseIndex
	// A recovered cluster also begins with an empty log, at a later index. It continues an existing cluster, and keeps that one's setting.
	isFirst := base == initialIndex || base == restoredIndex || base == n.cfg.TakeoverIndex
	if n.cfg.InitialCompression && isFirst && base > 0 && base == n.mem.last() && n.repair == nil {
		c.first = base + 1
	}
	return c
}

// advance proposes the command as soon as it may. It is called in every turn.
func (c *initialCompression) advance() {
	if c.first == 0 || c.view == nil {
		return
	}
	c.isNew = c.isNew || c.leader != 0 && c.mem.has(c.first, c.term)
	if c.view.Compresses() || !c.isNew && c.applied >= c.first {
		c.first = 0
		return
	}
	if !c.isNew || !c.allSupport() || c.proposing || c.env.Clock.Now() < c.retryAt {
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

// allSupport reports whether every member has announced that it supports compression. It gives up at a member that does not.
func (c *initialCompression) allSupport() bool {
	needed, all := apply.LevelOf(apply.EnableCompressionRequest()), true
	for _, m := range c.view.Members {
		level, announced := c.peers.Announced(m.ID)
		switch {
		case m.ID == c.self.Member:
		case !announced:
			all = false
		case level < needed:
			c.logger.Info("compression stays disabled, because a member runs a version without it; after upgrading that member, run: "+
				"quorumctl compression enable", "member", c.nameOf(m.ID))
			c.first = 0
			return false
		}
	}
	return all
}
