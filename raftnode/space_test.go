package raftnode_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/raftnode"
)

// TestSpaceIsReported: who observes a node hears what is free after every look, and nothing without a ballast.
func TestSpaceIsReported(t *testing.T) {
	for _, ballast := range []int64{10_000, -1} {
		var free, reserve uint64
		c := newCluster(t, 1, raftnode.Config{BallastBytes: ballast, Observe: raftnode.Observer{
			Space: func(f, r uint64) { free, reserve = f, r },
		}})
		n := c.node(1)
		for _, left := range []uint64{70_000, 50_000} {
			n.fs.SetCapacity(n.fs.Used() + left)
			c.tick(11, n)
			want := left // and less what the node has written since, its ballast perhaps
			if ballast < 0 {
				want = 0
			}
			if wrote := int64(want) - int64(free); wrote < 0 || wrote > 15_000 || reserve != uint64(max(ballast, 0)) {
				t.Errorf("ballast %d, free %d: heard of %d free, ballast %d", ballast, left, free, reserve)
			}
		}
	}
}

func TestBallastWhereSpaceCannotBeReserved(t *testing.T) {
	for _, bytes := range []int64{0, 10_000} {
		c := newCluster(t, 1, raftnode.Config{BallastBytes: -1})
		n := c.node(1)
		n.crash(false)
		c.cfg.BallastBytes = bytes
		creations := 0
		n.fault = func(op memfs.Op) error {
			if op.Kind == memfs.OpCreate && op.Name == "ballast" {
				if creations++; creations%2 == 1 { // Reserve, which a Create may follow
					return errors.ErrUnsupported
				}
			}
			return nil
		}
		n.open()
		c.tick(31, n)
		if exists := slices.Contains(n.fs.PeekDir(""), "ballast"); exists != (bytes > 0) {
			t.Errorf("with the setting %d, the ballast exists: %t", bytes, exists)
		}
	}
}

// The WAL does not record that the last write is committed, and has no space for the entry of the next term.
func TestStartOnAFullDisk(t *testing.T) {
	c, n, _ := rarelyFlushing(t, raftnode.Config{BallastBytes: -1})
	n.propose("put", putRequest("k", "v"))
	c.settle()
	want := n.view.KV.Revision()
	for range 2 {
		n.crash(true)
		n.fs.SetCapacity(1)
		n.fault = func(op memfs.Op) error {
			if op.Kind == memfs.OpCreate || op.Kind == memfs.OpRename {
				return env.ErrNoSpace
			}
			return nil
		}
		n.open()
		c.tick(3, n)
		if n.raft == nil || !n.raft.Status().Ready || n.view.KV.Revision() != want {
			t.Fatalf("the member does not serve revision %d: %s", want, c.take())
		}
	}
	n.fault = nil
	n.fs.SetCapacity(memfs.Unlimited)
	c.tick(50, n)
	n.propose("put", putRequest("k", "w"))
	if c.settle(); n.view.KV.Revision() != want+1 {
		t.Errorf("no write succeeds with space: %s", c.take())
	}
}

// A copy-on-write file system needs space to overwrite a file. Whichever write of a start fails first, the ballast provides that space.
func TestStartSpendsTheBallastOnAnyWrite(t *testing.T) {
	for first, failed := 1, true; failed; first++ {
		c, n := alone(t, raftnode.Config{BallastBytes: 100_000})
		c.tick(11, n)
		n.crash(false)
		writes, released := 0, false
		failed = false
		n.fault = func(op memfs.Op) error {
			released = released || op.Kind == memfs.OpRemove && op.Name == "ballast"
			if op.Kind == memfs.OpWrite || op.Kind == memfs.OpCreate {
				if writes++; writes >= first && !released {
					failed = true
					return env.ErrNoSpace
				}
			}
			return nil
		}
		if n.open(); n.raft == nil {
			t.Fatalf("with no space from write %d on, the start fails: %s", first, c.take())
		}
	}
}

// The WAL cannot use the free pages of the state file, and must not fill the disk without an alarm.
func TestFreePagesDoNotHideFullVolume(t *testing.T) {
	const ballast = 1 << 20
	c, n := alone(t, raftnode.Config{BallastBytes: ballast, ManualDefragment: true, SegmentBytes: 1 << 20})
	n.overwrite(20, 300_000)
	c.tick(30, n)
	for _, free := range []uint64{3 * ballast / 2, ballast / 2} {
		n.fs.SetCapacity(n.fs.Used() + free)
		n.raft.CheckSpace()
		if c.tick(1, n); n.view.NoSpace() != (free < ballast) {
			t.Errorf("with %d free bytes, the alarms are %v", free, n.view.Alarms)
		}
	}
}

// The follower's fetches have failed on its full disk. It must not wait for the last offer to expire, which takes 10 s.
func TestSnapshotIsRetriedWhenSpaceReturns(t *testing.T) {
	s := elected(t, "nodes=3 snapshot-entries=20 catch-up-entries=5")
	s.play(t, "crash 3; tick all n=20; fill 1 n=40 bytes=3000; tick all n=20; open 3; disk 3 free=19999; tick all n=30")
	n := s.c.node(3)
	if n.stat.SnapshotsInstalled != 0 {
		t.Fatal("the snapshot fits on the full disk")
	}
	if s.play(t, "disk 3 free=9000000; tick all n=20"); n.stat.SnapshotsInstalled != 1 {
		t.Errorf("no snapshot is installed 2 s after space was freed:\n%s", s.warnings)
	}
}
