package raftnode_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

func (n *node) defragment(name string) {
	n.guard(func() {
		n.raft.Defragment(func(err error) {
			if err != nil {
				n.say("%s: %v", name, err)
				return
			}
			n.say("%s: done", name)
		})
	})
}

// overwrite writes many incompressible revisions of a key and compacts them, without waiting for their removal.
func (n *node) overwrite(count, bytes int) {
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, bytes)
	for range count {
		random.Read(value)
		n.propose("fill", putRequest("fill", string(value)))
		n.c.settle()
	}
	n.propose("put", putRequest("k", "v"))
	n.c.tick(3, n.c.nodes...)
	n.propose("compact", compactRequest(n.view.KV.Revision()))
	n.c.settle()
	n.c.expect("compact: done")
}

func (n *node) expectStateFile(generation int) {
	n.c.t.Helper()
	want := []string{fmt.Sprintf("state/%016x/db", generation)}
	if got := slices.DeleteFunc(n.files("state"), func(s string) bool { return !strings.HasSuffix(s, "/db") }); !slices.Equal(got, want) {
		n.c.t.Fatalf("state files %v, want %v", got, want)
	}
}

func alone(t *testing.T, cfg raftnode.Config) (*cluster, *node) {
	c := newCluster(t, 1, cfg)
	c.tick(2, c.nodes...)
	return c, c.node(1)
}

// The file shrinks although the compaction has only just been applied. A view from before reads from the new file, and so does a restart.
func TestDefragmentAfterCompaction(t *testing.T) {
	running := false
	c, n := alone(t, raftnode.Config{BallastBytes: -1, Observe: raftnode.Observer{Defragmenting: func(now bool) { running = now }}})
	n.overwrite(100, 30_000)
	before, view := n.stat.FileBytes, n.view
	n.defragment("first")
	n.defragment("second")
	if !running {
		t.Error("no defragmentation is reported")
	}
	c.tick(5, n)
	c.expect("first: done\nn1: second: done")
	n.expectStateFile(2)
	if n.stat.FileBytes > before/4 || running {
		t.Errorf("%d bytes, %d before; defragmenting: %t", n.stat.FileBytes, before, running)
	}
	want, err := view.KV.HashKV(0)
	if err != nil {
		t.Fatal(err)
	}
	n.crash(true)
	n.expectSound()
	n.open()
	c.tick(2, n)
	if got, err := n.view.KV.HashKV(0); err != nil || got != want {
		t.Errorf("hash %v after a restart, want %v: %v", got, want, err)
	}
}

// A client that waits for the removal of compacted rows does not wait for a tick.
func TestAwaitedCompactionStartsAtOnce(t *testing.T) {
	c, n := compactedCluster(t, 3_000, 16)
	done := false
	n.raft.AwaitCompaction(func() { done = true })
	if c.settle(); !done {
		t.Error("the compaction waits for a tick")
	}
}

// The free pages of the state file count as free space, so deleting and compacting ends the alarm without a defragmentation.
func TestFreePagesEndTheAlarm(t *testing.T) {
	const ballast = 2 << 20
	c, n := alone(t, raftnode.Config{BallastBytes: ballast, ManualDefragment: true})
	n.overwrite(30, 300_000)
	n.held["apply"] = true
	n.fs.SetCapacity(n.fs.Used() + 3*ballast/2)
	n.raft.CheckSpace()
	n.held["apply"] = false
	c.settle()
	c.tick(1, n)
	if !n.view.NoSpace() {
		t.Fatal("no alarm")
	}
	c.tick(30, n)
	if n.view.NoSpace() {
		t.Errorf("the alarm stays although only %d of the file's %d bytes are in use", n.stat.FileBytesInUse, n.stat.FileBytes)
	}
}

// The free pages that end the alarm must not make the member refuse the defragmentation that returns them to the volume.
func TestDefragmentAfterFreePagesEndedTheAlarm(t *testing.T) {
	const ballast = 6 << 20
	c, n := alone(t, raftnode.Config{BallastBytes: ballast, ManualDefragment: true, SegmentBytes: 1 << 20})
	n.overwrite(40, 300_000)
	c.tick(30, n)
	n.fs.SetCapacity(n.fs.Used() + 4*ballast/3)
	if c.tick(30, n); n.view.NoSpace() {
		t.Fatal("the free pages do not count")
	}
	n.defragment("defrag")
	c.tick(5, n)
	c.expect("defrag: done")
}

// An export keeps the old file, and delays only its deletion. A request after another compaction gets a run of its own.
func TestDefragmentBesideAnExport(t *testing.T) {
	c, n := alone(t, raftnode.Config{BallastBytes: -1})
	n.propose("put", putRequest("k", "exported"))
	c.settle()
	b := n.export("backup")
	c.settle()
	n.defragment("first")
	c.tick(5, n)
	n.overwrite(5, 10)
	n.defragment("second")
	c.tick(5, n)
	if said := c.take(); said != "" || !strings.HasPrefix(string(n.fs.Peek("state/CURRENT")), "0000000000000002") {
		t.Fatalf("CURRENT is %s\n%s", n.fs.Peek("state/CURRENT"), said)
	}
	if got := b.read(); !strings.Contains(got, "exported") {
		t.Errorf("exported: %q", got)
	}
	c.tick(5, n)
	c.expect("first: done\nn1: second: done")
	n.expectStateFile(3)
}

func TestDefragmentWithLittleSpace(t *testing.T) {
	const ballast = 16 << 20
	for name, test := range map[string]struct {
		free        uint64
		want        string
		keepBallast bool
	}{
		"would raise the alarm":        {2*ballast + 1<<20, "not enough free disk space", true},
		"under the alarm":              {ballast, "done", true},
		"only with the ballast's room": {1 << 20, "done", false},
	} {
		t.Run(name, func(t *testing.T) {
			c, n := alone(t, raftnode.Config{BallastBytes: ballast, SegmentBytes: 1 << 20})
			n.overwrite(20, 1000)
			n.fs.SetCapacity(n.fs.Used() + test.free)
			c.tick(15, n)
			if alarm := n.view.NoSpace(); alarm != (test.free < 2*ballast) {
				t.Fatalf("alarm: %t", alarm)
			}
			n.defragment("defrag")
			c.tick(5, n)
			c.expect("defrag: " + test.want)
			if kept := slices.Contains(n.fs.PeekDir(""), datadir.Ballast); kept != test.keepBallast {
				t.Errorf("ballast kept: %t", kept)
			}
		})
	}
}

func TestDefragmentGivesUpWhenTheDiskFills(t *testing.T) {
	c, n := alone(t, raftnode.Config{BallastBytes: -1})
	n.overwrite(5, 10)
	n.fault = func(op memfs.Op) error {
		if op.Kind == memfs.OpSync && strings.HasSuffix(op.Name, "2/db") {
			n.fs.SetCapacity(n.fs.Used() + 1<<20)
		}
		return nil
	}
	n.defragment("defrag")
	c.tick(5, n)
	c.expect("defrag: not enough free disk space")
	n.expectStateFile(1)
}

func TestStopDuringDefragmentation(t *testing.T) {
	c, n := alone(t, raftnode.Config{BallastBytes: -1})
	n.overwrite(5, 10)
	n.fault = func(op memfs.Op) error {
		n.held["flush"] = n.held["flush"] || op.Kind == memfs.OpSync && strings.HasSuffix(op.Name, "2/db")
		return nil
	}
	n.defragment("defrag")
	c.tick(5, n)
	n.guard(func() { n.raft.Stop(func(err error) { n.say("stopped: %v", err) }) })
	n.held["flush"], n.fault = false, nil
	c.settle()
	c.expect("defrag: server stopped\nn1: stopped: <nil>")
	n.crash(false)
	n.open()
	n.expectStateFile(1)
}

// A file that is half free is copied after an hour, and not for a shorter dip.
func TestAutomaticDefragmentation(t *testing.T) {
	c, n := alone(t, raftnode.Config{BallastBytes: -1, ScrubRate: -1, Tick: time.Minute, SegmentBytes: 4 << 20})
	n.overwrite(150, 500_000)
	c.tick(45, n)
	if free := n.stat.FileBytes - n.stat.FileBytesInUse; free < 64<<20 {
		t.Fatalf("only %d bytes are free", free)
	}
	n.overwrite(150, 500_000) // fills the file again for a moment
	c.tick(59, n)
	n.expectStateFile(1)
	c.tick(45, n)
	n.expectStateFile(2)
	c.tick(200, n)
	n.expectStateFile(2)
}

func TestAutomaticDefragmentationCanBeDisabled(t *testing.T) {
	c, n := alone(t, raftnode.Config{ManualDefragment: true, BallastBytes: -1, ScrubRate: -1, Tick: time.Minute, SegmentBytes: 4 << 20})
	n.overwrite(150, 500_000)
	c.tick(150, n)
	if free := n.stat.FileBytes - n.stat.FileBytesInUse; free < 64<<20 {
		t.Fatalf("only %d bytes are free", free)
	}
	n.expectStateFile(1)
	n.defragment("defrag")
	c.tick(5, n)
	c.expect("defrag: done")
	n.expectStateFile(2)
}
