package raftnode_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/raftnode"
)

const smallBallast = 200_000

// withLongKeys returns a member with 2 MB of key names, all on lease 1 if leased is set.
func withLongKeys(t *testing.T, leased bool) (*cluster, *node) {
	c, n := alone(t, raftnode.Config{BallastBytes: smallBallast, SegmentBytes: 1 << 20})
	var lease int64
	if leased {
		lease = 1
		n.propose("grant", leaseRequest(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: lease, TTL: 3600}}))
	}
	for i := range 2000 {
		n.propose("", leaseRequest(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: fmt.Appendf(nil, "k%-999d", i), Lease: lease}}))
	}
	c.tick(11, n)
	c.take()
	return c, n
}

// leave sets the free space, and lets the member notice it.
func (n *node) leave(free uint64) {
	n.fs.SetCapacity(n.fs.Used() + free)
	n.raft.CheckSpace()
	n.c.tick(1, n)
}

func TestAlarmKeepsSpaceForTheExpiryOfLeases(t *testing.T) {
	for _, leased := range []bool{false, true} {
		_, n := withLongKeys(t, leased)
		if n.leave(2 << 20); n.view.NoSpace() != leased {
			t.Errorf("the keys have a lease: %t; the alarms are %v", leased, n.view.Alarms)
		}
		if n.leave(8 << 20); n.view.NoSpace() {
			t.Error("the alarm stays although the tombstones fit")
		}
	}
}

func TestAlarmAllowsThePutThatFreesTheLastTombstones(t *testing.T) {
	c, n := withLongKeys(t, false)
	n.leave(smallBallast)
	step := func(name string, request []byte, want string) {
		t.Helper()
		n.propose(name, request)
		c.tick(1, n)
		c.expect(name + ": " + want)
	}
	const refused = "database space exceeded"
	step("delete", leaseRequest(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}}), "done")
	step("before the compaction", putRequest("a", ""), refused)
	step("compact", compactRequest(n.view.KV.Revision()), "done")
	step("operator's alarm", alarmRequest("ACTIVATE", 0), "done")
	step("blocked on purpose", putRequest("a", ""), refused)
	step("disarm", alarmRequest("DEACTIVATE", 0), "done")
	step("first", putRequest("a", ""), "done")
	step("second", putRequest("b", ""), refused)
}

// A few scattered tombstones can keep btrfs from taking back any of the free pages.
func TestAlarmAllowsThePutBesideFreePages(t *testing.T) {
	const ballast = 8 << 20
	c, n := alone(t, raftnode.Config{BallastBytes: ballast, ManualDefragment: true, SegmentBytes: 1 << 20})
	n.overwrite(20, 300_000)
	n.propose("delete", leaseRequest(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}}))
	c.tick(1, n)
	n.propose("compact", compactRequest(n.view.KV.Revision()))
	c.tick(30, n)
	n.leave(ballast / 2)
	for _, want := range []string{"done", "database space exceeded"} {
		n.propose("put", putRequest("a", ""))
		c.tick(1, n)
		c.expect("put: " + want)
	}
}

func TestCommitSpace(t *testing.T) {
	const free = 500_000
	c, n := withLongKeys(t, false)
	n.leave(free)
	var got uint64
	n.raft.CommitSpace(func(bytes uint64, err error) {
		testkit.Must(t, err)
		got = bytes
	})
	c.settle()
	left, err := n.fs.Free("")
	testkit.Must(t, err)
	if want := left + smallBallast + uint64(n.stat.FileBytes-n.stat.FileBytesInUse); got > want || got <= left+smallBallast {
		t.Errorf("%d bytes, want the free space, the ballast and the free pages: %d", got, want)
	}
}

// With less free space than a defragmentation needs, nothing else would end the alarm.
func TestFreePagesReturnToAFullVolume(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux punches holes")
	}
	const ballast = 1 << 20
	c, n := alone(t, raftnode.Config{BallastBytes: ballast, ManualDefragment: true, SegmentBytes: 1 << 20})
	n.overwrite(20, 300_000)
	c.tick(30, n)
	if n.leave(3 * ballast / 2); n.raft.Holes() > ballast {
		t.Error("free pages are released although they count as free space")
	}
	if n.leave(ballast / 2); n.raft.Holes() < 4*ballast {
		t.Errorf("%d bytes of free pages are released", n.raft.Holes())
	}
	if n.leave(3 * ballast / 2); !n.view.NoSpace() {
		t.Error("released pages still count as free space")
	}
	n.fs.SetCapacity(memfs.Unlimited)
	n.crash(false)
	n.expectSound()
}

func TestNoSegmentIsPreparedFromTheLastSpace(t *testing.T) {
	const segment = 8 << 20
	for free, want := range map[uint64]bool{segment + 5<<20: true, segment + 4<<20 + smallBallast: false} {
		c, n := alone(t, raftnode.Config{BallastBytes: smallBallast, SegmentBytes: segment})
		c.tick(11, n)
		n.crash(false)
		n.fs.SetCapacity(n.fs.Used() + free - 4<<20) // the start frees 4 MiB of the last segment, and takes them again
		n.open()
		c.tick(3, n)
		n.fill(1, 300<<10) // enough to ask for the next segment
		if c.tick(3, n); slices.Contains(n.fs.PeekDir("wal"), "next.tmp") != want || n.view.NoSpace() {
			t.Errorf("with %d free bytes, the WAL has %v, and the alarms are %v", free, n.fs.PeekDir("wal"), n.view.Alarms)
		}
	}
}

// No time passes here, so only the growth of the files can cause a check.
func TestFastWritesAreStoppedBeforeTheBallastIsSpent(t *testing.T) {
	const ballast = 4 << 20
	c, n := alone(t, raftnode.Config{BallastBytes: ballast, SegmentBytes: 1 << 20})
	c.tick(11, n)
	n.fs.SetCapacity(n.fs.Used() + 3*ballast/2)
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, 1<<20)
	for range 3 {
		_, _ = random.Read(value)
		n.propose("put", putRequest("k", string(value)))
		c.settle()
	}
	c.expect("put: database space exceeded")
}
