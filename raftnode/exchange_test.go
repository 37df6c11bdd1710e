package raftnode_test

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// minutes lets time pass on the nodes that are up.
func (c *cluster) minutes(n int) { c.tick(n*int(time.Minute/c.cfg.Tick), c.up()...) }

// voters are those that raft counts with on a node.
func (n *node) voters() []uint64 {
	_, voters, _ := n.raft.Configuration()
	return voters
}

// expectVoters waits for minutes, and looks who votes then.
func (c *cluster) expectVoters(after int, want ...uint64) {
	c.t.Helper()
	c.minutes(after)
	if got := c.node(1).voters(); !slices.Equal(got, want) {
		c.t.Errorf("after %d more minutes %d vote, want %d", after, got, want)
	}
}

// change asks a node for a change of members.
func (n *node) change(c apply.Change) {
	n.propose("change", c.Request())
	n.c.settle()
}

// withSpare returns a cluster that the first node leads, with a spare as the last one.
func withSpare(t *testing.T, voters int, cfg raftnode.Config) (c *cluster, log *strings.Builder) {
	log = &strings.Builder{}
	cfg.BallastBytes, cfg.CheckEntries = -1, math.MaxUint64
	cfg.Tick = 5 * time.Second
	cfg.Logger = hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Warn})
	c = newCluster(t, voters, cfg)
	c.tick(11, c.node(1))
	c.expect("n1: leads")
	c.addSpare(uint64(voters + 1))
	return c, log
}

// addSpare adds the next node, and starts it.
func (c *cluster) addSpare(id uint64) {
	c.node(1).change(apply.Change{Kind: apply.AddMember, Member: id, Aim: apply.AimSpare, PeerURLs: []string{peerURL(id)}})
	c.join(true)
}

// TestExchange: a dead voter is exchanged for a spare only if all of the conditions hold. Each case breaks one.
func TestExchange(t *testing.T) {
	after := raftnode.Config{ExchangeDeadAfter: 10 * time.Minute, CheckInterval: never}

	t.Run("all hold", func(t *testing.T) {
		c, _ := withSpare(t, 3, after)
		c.minutes(60)
		c.node(3).crash(false)
		c.expectVoters(9, 1, 2, 3)
		c.expectVoters(3, 1, 2, 4)
		c.node(1).propose("put", putRequest("k", "v"))
		c.settle()
		c.expect("put: done")
	})
	t.Run("nobody asked for it", func(t *testing.T) {
		c, _ := withSpare(t, 3, raftnode.Config{CheckInterval: never})
		c.minutes(60)
		c.node(3).crash(false)
		c.expectVoters(100, 1, 2, 3)
	})
	t.Run("another one is silent, too", func(t *testing.T) {
		c, _ := withSpare(t, 5, after)
		c.minutes(60)
		c.node(4).crash(false)
		c.minutes(5)
		c.node(5).crash(false)
		c.expectVoters(20, 1, 2, 3, 4, 5)
		c.node(5).open()
		c.expectVoters(9, 1, 2, 3, 4, 5) // the time begins anew
		c.expectVoters(3, 1, 2, 3, 5, 6)
	})
	t.Run("another leader", func(t *testing.T) {
		c, _ := withSpare(t, 3, after)
		c.minutes(60)
		c.node(3).crash(false)
		c.minutes(6)
		c.node(1).raft.TransferLeadership(2, func(error) {})
		c.settle()
		c.expect("n2: leads")
		c.expectVoters(8, 1, 2, 3)
		c.expectVoters(4, 1, 2, 4)
	})
	t.Run("another leader for a moment", func(t *testing.T) {
		c, _ := withSpare(t, 3, after)
		c.minutes(60)
		c.node(3).crash(false)
		c.minutes(6)
		for _, next := range []uint64{2, 1} {
			c.node(3-next).raft.TransferLeadership(next, func(error) {})
			c.settle()
		}
		c.expect("n1: leads in term 4")
		c.expectVoters(8, 1, 2, 3)
		c.expectVoters(4, 1, 2, 4)
	})
	t.Run("the spare was not ready", func(t *testing.T) {
		c, log := withSpare(t, 3, after)
		c.minutes(60)
		c.node(3).crash(false)
		c.minutes(5)
		c.node(4).crash(false)
		c.minutes(3)
		c.node(4).open()
		c.expectVoters(4, 1, 2, 3)
		c.expectVoters(3, 1, 2, 4)
		expectOnce(t, log, "no standby learner has been ready for five minutes")
	})
	t.Run("a voter was removed", func(t *testing.T) {
		c, log := withSpare(t, 3, after)
		c.minutes(60)
		c.node(1).change(apply.Change{Kind: apply.RemoveMember, Member: 3})
		c.node(3).crash(false)
		c.expectVoters(1, 1, 2, 4)
		c.addSpare(5)
		c.node(4).crash(false)
		c.expectVoters(57, 1, 2, 4)
		c.expectVoters(3, 1, 2, 5)
		expectOnce(t, log, "less than an hour has passed since a voter was removed, or since this leader started or installed a snapshot")
	})
	t.Run("the leader does not know whether a voter was removed", func(t *testing.T) {
		c, _ := withSpare(t, 3, after)
		c.minutes(20)
		c.node(3).crash(false)
		c.expectVoters(38, 1, 2, 3)
		c.expectVoters(3, 1, 2, 4)
	})
	t.Run("the leader has a snapshot in the place of the removal", func(t *testing.T) {
		cfg := after
		cfg.SnapshotEntries, cfg.CatchUpEntries, cfg.SegmentBytes = 10, 1, 1<<12
		c, _ := withSpare(t, 5, cfg)
		c.minutes(60)
		c.cuts = []filter{{to: 2}, {from: 2}}
		c.node(1).change(apply.Change{Kind: apply.RemoveMember, Member: 5})
		c.node(5).crash(false)
		c.expectVoters(1, 1, 2, 3, 4, 6)
		c.node(1).fill(50, 10)
		c.minutes(1)
		c.cuts = nil
		c.minutes(1)
		if c.node(2).stat.SnapshotsInstalled != 1 {
			t.Fatal("its log has brought the removal")
		}
		c.addSpare(7)
		c.node(1).raft.TransferLeadership(2, func(error) {})
		c.settle()
		c.expect("n2: leads")
		c.node(4).crash(false)
		c.expectVoters(56, 1, 2, 3, 4, 6)
		c.expectVoters(5, 1, 2, 3, 6, 7)
	})
	t.Run("a log has lost entries", func(t *testing.T) {
		c, log := withSpare(t, 3, after)
		c.minutes(60)
		c.node(3).crash(false)
		c.minutes(5)
		n := c.node(4)
		n.fill(20, 100) // which is in the log alone
		n.crash(false)
		for _, name := range n.files("wal") {
			if at := bytes.LastIndex(n.fs.Peek(name), []byte("fill5")); at > 0 {
				n.fs.Rot(name, int64(at), 5, func(p []byte) { clear(p) })
			}
		}
		n.open()
		c.settle()
		c.expectVoters(9, 1, 2, 3)
		c.expectVoters(2, 1, 2, 4)
		expectOnce(t, log, "a member has lost WAL entries")
	})
	t.Run("histories are disputed", func(t *testing.T) {
		c, log := withSpare(t, 3, raftnode.Config{ExchangeDeadAfter: 10 * time.Minute, CheckInterval: time.Minute})
		c.minutes(60)
		c.node(3).crash(false)
		c.node(2).twist = true
		c.node(1).propose("put", putRequest("k", "v"))
		c.expectVoters(30, 1, 2, 3)
		expectOnce(t, log, "no hash has a majority")
	})
	t.Run("a drill is on", func(t *testing.T) {
		disturbed := true
		cfg := after
		cfg.Disturbed = func() bool { return disturbed }
		c, log := withSpare(t, 3, cfg)
		c.minutes(60)
		c.node(3).crash(false)
		c.expectVoters(20, 1, 2, 3)
		disturbed = false
		c.expectVoters(1, 1, 2, 4)
		expectOnce(t, log, "a drill is injecting faults")
	})
	t.Run("the leader changes before it begins", func(t *testing.T) {
		c, _ := withSpare(t, 3, after)
		c.minutes(60)
		c.node(3).crash(false)
		c.minutes(9)
		c.node(1).held["apply"] = true // it has to wait for that
		c.node(2).propose("put", putRequest("k", "v"))
		c.minutes(2)
		c.node(1).raft.TransferLeadership(2, func(error) {})
		c.settle()
		c.expect("n2: leads")
		c.node(1).held["apply"] = false
		c.expectVoters(8, 1, 2, 3)
	})
	t.Run("it comes back in time", func(t *testing.T) {
		c, _ := withSpare(t, 3, after)
		c.minutes(60)
		c.node(3).crash(false)
		c.minutes(9)
		c.node(3).open()
		c.expectVoters(30, 1, 2, 3)
	})
}

func expectOnce(t *testing.T, log *strings.Builder, what string) {
	t.Helper()
	if n := strings.Count(log.String(), what); n != 1 {
		t.Errorf("%d times in the log: %s\n%s", n, what, log)
	}
}

func TestExchangeTooSoon(t *testing.T) {
	c := newDisks(t, 1, raftnode.Config{ExchangeDeadAfter: 10*time.Minute - 1})
	c.node(1).open()
	c.expect("must be at least 10m0s")
}
