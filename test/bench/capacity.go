package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/kubeload"
)

// The capacity test runs the operations of a cluster's life on a large store, under the request rates of 5,000 Kubernetes nodes. It fails on
// any election, failed write or wrong result, and prints the figures for sizing.
//
// "make capacity SIZE=30 MEMBERS=3" needs an idle machine. It starts one member fewer than MEMBERS, and stores SIZE GB of compressible values
// of 10 to 100 KB. Half of them are history, which is interleaved with the live values. The load has no periodic compaction, and crashes and
// real networks are not covered. With -traces, the test also keeps execution traces.
//
// The data is stored below TMPDIR, and needs 0.6 times SIZE plus 1 GiB for each member. The test aborts before less than 2 GiB remain free.

// capacityPlan is the size of a capacity test.
type capacityPlan struct {
	profile kubeload.Profile
	members int           // including the member that joins
	steady  time.Duration // of the load alone
	steps   []capacityStep
	timeout time.Duration // the part of timeLimit that does not depend on the size
	traces  string        // directory for the execution traces of each step; none when empty
}

// capacityStep is one operation under load. It returns how long the operation took.
type capacityStep struct {
	name string
	run  func(*capacityRun) time.Duration
}

// The compaction is last, so that the other steps handle all of the data. The member that has joined is the one that restarts: no API server
// is connected to it, and the others are a quorum, so no election and no failed write is unavoidable.
var capacitySteps = []capacityStep{
	{"Load alone", (*capacityRun).loadAlone},
	{"Snapshot", (*capacityRun).snapshot},
	{"Catch-up of a new member", (*capacityRun).catchUp},
	{"Restart of a follower", (*capacityRun).restartFollower},
	{"Compaction of half of the values", (*capacityRun).compact},
}

func capacityOf(gigabytes float64, members int) capacityPlan {
	return capacityPlan{profile: fullSize.kubernetes.background(int64(gigabytes * 1e9)), members: members, steady: 30 * time.Second,
		steps: capacitySteps, timeout: fullSize.timeout}
}

// spaceNeeded estimates the disk space of all members: the compressed values, the writes during the test, the WAL and the ballast file.
func (p capacityPlan) spaceNeeded() int64 {
	size := p.profile.LargeBytes
	return int64(p.members)*(size/2+size/10+min(size, 1<<30)) + diskReserve
}

// timeLimit only ends a test that hangs.
func (p capacityPlan) timeLimit() time.Duration {
	return p.timeout + time.Duration(p.profile.LargeBytes/1e9)*time.Duration(p.members)*2*time.Minute
}

// capacityRun is the state of a capacity test.
type capacityRun struct {
	*turn
	plan    capacityPlan
	load    *kubeload.Load
	monitor *monitor

	firstTerm    uint64
	filled       int64 // revision after the fill
	joined       *cluster.Node
	snapshotSize int64
	table        strings.Builder
}

// testCapacity runs the test and writes its figures to out, even if the test fails.
func testCapacity(ctx context.Context, h *host, out io.Writer, plan capacityPlan) {
	h.tempRoot = capacityDirectory(h)
	if free, err := freeSpace(h.tempRoot); err != nil {
		h.Fatalf("read the free disk space: %v", err)
	} else if free < plan.spaceNeeded() {
		h.Fatalf("%d members need about %s, but %s has only %s free\nUse a smaller size or fewer members, or set TMPDIR to a larger disk.",
			plan.members, inBytes(float64(plan.spaceNeeded())), os.TempDir(), inBytes(float64(free)))
	}
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	hung := time.AfterFunc(plan.timeLimit(), func() { abort(alarm{fmt.Errorf("the test has not finished after %v", plan.timeLimit())}) })
	defer hung.Stop()

	b := newBench(ctx, h, fullSize)
	b.systems = []string{quorumKV}
	m := b.describe()
	c := &capacityRun{plan: plan}
	fmt.Fprintf(&c.table, "Measured on %s with QuorumKV %s (%s).\n%s\n", time.Now().Format(time.DateOnly), m.QuorumKV, m.Go, m.hardware())
	fmt.Fprintf(&c.table, "%g GB of values, %d members. Memory and disk are peaks of the largest member.\n\n",
		float64(plan.profile.LargeBytes)/1e9, plan.members)
	c.table.WriteString("| Step | Time | p99 of lease renewals | p99 of pod writes | Memory | Data directory | Database size |\n")
	c.table.WriteString("|---|---:|---:|---:|---:|---:|---:|\n")
	defer func() {
		fmt.Fprint(out, c.table.String())
		if a := (alarm{}); errors.As(context.Cause(ctx), &a) {
			h.stopped = false // shows the server logs
			h.Errorf("bench: %v", a)
		} else if h.stopped {
			h.Logf("interrupted; removing the data")
		}
	}()

	flags := []string{fmt.Sprintf("--quota-backend-bytes=%d", 2*plan.profile.LargeBytes+20<<30)}
	if plan.traces != "" {
		flags = append(flags, pprofFlag)
	}
	s := start(ctx, h, b.program(quorumKV), plan.members-1, nil, delays{}, fullSize, flags...)
	c.turn = &turn{ctx: ctx, h: h, s: s, size: fullSize, row: "capacity"}
	c.size.timeout = plan.timeLimit()
	c.monitor = c.startMonitor(func(err error) { abort(alarm{err}) })
	c.firstTerm = c.term()

	c.step(capacityStep{"Fill", (*capacityRun).fill})
	c.traces = plan.traces
	c.check("start the load", c.load.Start(ctx))
	for _, step := range plan.steps {
		c.step(step)
	}
	c.check("stop the load", c.load.Stop(ctx))
	c.traces = ""
	c.step(capacityStep{"Verification, without load", (*capacityRun).verifyAll})
	fmt.Fprintf(&c.table, "\nThe snapshot had %s.\nPassed: no election, no failed write, and no missing or wrong key or watch event.\n",
		inBytes(float64(c.snapshotSize)))
}

// alarm is a reason to abort the test, other than a signal.
type alarm struct{ error }

// capacityDirectory returns a directory that is removed when h ends. It also removes the directories of tests that were killed: a running
// test holds a lock on its directory.
func capacityDirectory(h *host) string {
	const prefix = "quorumkv-capacity-"
	lock := func(dir string) (*os.File, error) {
		f, err := os.Open(dir)
		if err != nil {
			return nil, err
		}
		if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
			f.Close()
			return nil, err
		}
		return f, nil
	}
	old, _ := filepath.Glob(filepath.Join(os.TempDir(), prefix+"*")) // without a valid pattern nothing is removed
	for _, dir := range old {
		if f, err := lock(dir); err == nil {
			h.Logf("removing %s, which an earlier test has left", dir)
			os.RemoveAll(dir)
			f.Close()
		}
	}
	dir, err := os.MkdirTemp("", prefix)
	if err != nil {
		h.Fatalf("make a temporary directory: %v", err)
	}
	h.Cleanup(func() { os.RemoveAll(dir) })
	f, err := lock(dir)
	if err != nil {
		h.Fatalf("lock %s: %v", dir, err)
	}
	h.Cleanup(func() { f.Close() })
	return dir
}

// step runs one step, adds its line to the table, and ends the test after an election or a failed write.
func (c *capacityRun) step(s capacityStep) {
	c.h.Logf("%s ...", s.name)
	observer := c.observe(s.name)
	observer.follow(c.load)
	begin := time.Now()
	took := s.run(c)
	end := time.Now()
	c.check(s.name, nil)
	term := c.term() // its linearizable reads also give the writes of this step time to end
	observer.end()
	latency := func(kind kubeload.Kind) string {
		y := writesOf(c.load, begin, end, kind)
		if len(y.latencies)+y.errors == 0 {
			return ""
		}
		return seconds(y.p99WithErrors().Seconds())
	}
	peak := c.monitor.take()
	line := fmt.Sprintf("| %s | %s | %s | %s | %s | %s | %s |", s.name, seconds(took.Seconds()), latency(kubeload.Lease), latency(kubeload.Pod),
		inBytes(float64(peak.memory)), inBytes(float64(peak.disk)), inBytes(c.databaseSize()))
	c.h.Logf("    %s", line)
	fmt.Fprintln(&c.table, line)
	if term != c.firstTerm {
		c.h.Fatalf("%s: there was an election: the term rose from %d to %d", s.name, c.firstTerm, term)
	}
	if failures, err := c.load.Failures(); failures > 0 {
		c.h.Fatalf("%s: %d writes failed, the last: %v", s.name, failures, err)
	}
}

func (c *capacityRun) fill() time.Duration {
	begin := time.Now()
	c.load = c.fillKubernetes(c.plan.profile)
	c.filled = c.s.cluster.Revision(0)
	return time.Since(begin)
}

func (c *capacityRun) loadAlone() time.Duration {
	c.wait(c.plan.steady)
	return c.plan.steady
}

// snapshot streams a snapshot from a follower, if there is one, and verifies its checksum without storing it.
func (c *capacityRun) snapshot() time.Duration {
	from := append(c.s.cluster.Followers(), c.s.leader())[0]
	begin := time.Now()
	stream, err := pb.NewMaintenanceClient(c.s.cluster.Client(from).ActiveConnection()).Snapshot(c.ctx, &pb.SnapshotRequest{})
	c.check("start a snapshot", err)
	hash := sha256.New()
	var last []byte // the last message is the checksum of the others
	for {
		response, err := stream.Recv()
		if err == io.EOF {
			break
		}
		c.check("receive the snapshot", err)
		hash.Write(last)
		c.snapshotSize += int64(len(last))
		last = response.Blob
	}
	if sum := hash.Sum(nil); !bytes.Equal(sum, last) {
		c.h.Fatalf("the snapshot has the SHA-256 %x, but ends with %.32x", sum, last)
	}
	if c.snapshotSize < c.plan.profile.LargeBytes {
		c.h.Fatalf("the snapshot has %d bytes, but the values alone have %d", c.snapshotSize, c.plan.profile.LargeBytes)
	}
	return time.Since(begin)
}

// catchUp measures from the start of a new member until it serves a linearizable read. The second member of a cluster stays a learner,
// because the restart of one of two voters would cost the quorum.
func (c *capacityRun) catchUp() time.Duration {
	n, promote := c.addLearner()
	c.joined = n
	took := c.startAndCatchUp(n)
	if c.plan.members > 2 {
		promote()
	}
	return took
}

// restartFollower measures from the start of the process until the member serves a linearizable read.
func (c *capacityRun) restartFollower() time.Duration {
	c.monitor.remove(c.joined)
	if exit := c.joined.Stop(); exit.Code != 0 {
		c.h.Fatalf("%s stopped with exit code %d", c.joined.Name, exit.Code)
	}
	return c.startAndCatchUp(c.joined)
}

func (c *capacityRun) startAndCatchUp(n *cluster.Node) time.Duration {
	revision := c.s.cluster.Revision(0)
	begin := time.Now()
	n.Start()
	c.monitor.add(n)
	c.awaitRevision(n, revision)
	return time.Since(begin)
}

func (c *capacityRun) compact() time.Duration {
	begin := time.Now()
	c.compactAll(c.filled)
	return time.Since(begin)
}

// verifyAll checks the watch events, the keys of the member that has joined, and that all members have the same HashKV.
func (c *capacityRun) verifyAll() time.Duration {
	begin := time.Now()
	if found := c.verify(c.load, sample{}); found[wrongEvents]+found[wrongKeys] > 0 {
		c.h.Fatalf("%.0f watch events and %.0f keys are missing or wrong", found[wrongEvents], found[wrongKeys])
	}
	members := c.s.cluster
	var first uint32
	for i, n := range members.Nodes {
		response, err := members.Client(i).HashKV(c.ctx, n.ClientURL(), members.Revision(i))
		c.check("HashKV of "+n.Name, err)
		if i == 0 {
			first = response.Hash
		} else if response.Hash != first {
			c.h.Fatalf("HashKV of %s is %d, and of %s %d", members.Nodes[0].Name, first, n.Name, response.Hash)
		}
	}
	return time.Since(begin)
}
