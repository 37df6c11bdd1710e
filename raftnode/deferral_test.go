package raftnode_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/raftnode"
)

// deferralKeys is more than may be unflushed with FlushOps 2.
const deferralKeys = 40

func deleteGroupRequest(group int) []byte {
	return encode(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{
		Key: fmt.Appendf(nil, "%d/", group), RangeEnd: fmt.Appendf(nil, "%d0", group),
	}})
}

// fillGroups writes groups of keys, and has them flushed.
func fillGroups(c *cluster, groups int) {
	for i := range groups * deferralKeys {
		c.nodes[0].propose("", putRequest(fmt.Sprintf("%d/%d", i%groups, i), "v"))
	}
	c.settle()
	c.tick(2, c.nodes[0])
	c.take()
}

// A large delete waits for the flush of the one before, however the entries reach the apply lane. A put does not.
func TestLargeDeletesWaitForTheFlush(t *testing.T) {
	for _, queued := range []bool{false, true} {
		c := newCluster(t, 1, raftnode.Config{FlushOps: 2})
		n := c.nodes[0]
		fillGroups(c, 2)
		n.held["flush"], n.held["apply"] = true, queued
		for i, request := range [][]byte{deleteGroupRequest(0), putRequest("a", "v"), deleteGroupRequest(1), putRequest("b", "v")} {
			n.propose(fmt.Sprint("request", i), request)
			c.settle()
			c.tick(1, n)
		}
		n.held["apply"] = false
		c.settle()
		if out := c.take(); strings.Count(out, "done") != 2 || !strings.Contains(out, "request1: done") {
			t.Errorf("queued %t: only the first delete and the first put may end before the flush:\n%s", queued, out)
		}
		n.held["flush"] = false
		c.settle()
		if out := c.take(); strings.Count(out, "done") != 2 {
			t.Errorf("queued %t: the other requests must end after the flush:\n%s", queued, out)
		}
	}
}

func TestReplayFlushesBetweenLargeDeletes(t *testing.T) {
	const groups = 5
	commits := 0
	c := newCluster(t, 1, raftnode.Config{FlushOps: 2, Observe: raftnode.Observer{BackendCommit: func(time.Duration) { commits++ }}})
	n := c.nodes[0]
	fillGroups(c, groups)
	n.held["apply"] = true
	for group := range groups {
		n.propose("", deleteGroupRequest(group))
		c.settle()
		c.tick(1, n)
	}
	n.crash(false)
	n.held["apply"], commits = false, 0
	n.open()
	c.settle()
	if n.view == nil || n.view.KV.Keys() != 0 {
		t.Fatalf("the deletes were not replayed:\n%s", c.take())
	}
	if commits < groups {
		t.Errorf("%d large deletes were written in %d flushes", groups, commits)
	}
}
