package raftnode_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/raftnode"
)

func TestSparesAreRemoved(t *testing.T) {
	const ballast, segment = 100 << 10, 16 << 10
	for name, cause := range map[string]func(*node){
		"before the disk is nearly full": func(n *node) { n.fs.SetCapacity(n.fs.Used() + 3*ballast) },
		"when the scrubber finds corruption": func(n *node) {
			segments := slices.DeleteFunc(n.files("wal"), func(name string) bool { return !strings.HasSuffix(name, ".log") })
			n.fs.Rot(segments[0], 600, 1, func(p []byte) { p[0] ^= 1 })
			n.raft.Scrub(func() {})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1, raftnode.Config{BallastBytes: ballast, SegmentBytes: segment, SnapshotEntries: 5, CatchUpEntries: 1})
			n := c.nodes[0]
			hasSpare := func() bool {
				return slices.ContainsFunc(n.files("wal"), func(name string) bool { return strings.Contains(name, "spare") })
			}
			c.tick(1, n)
			n.fill(20, segment/8)
			c.tick(1, n)
			if !hasSpare() {
				t.Fatalf("no spare among %v", n.files("wal"))
			}
			cause(n)
			c.tick(11, n)
			if hasSpare() || n.fill(1, 1) != 1 {
				t.Errorf("a spare is left among %v, or a write was rejected", n.files("wal"))
			}
		})
	}
}
