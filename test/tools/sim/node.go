package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os" //determinism:ok the RAM disk for the files that bbolt maps
	"path"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/wal"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// segmentBytes is small, so that logs roll often.
const segmentBytes = 32 << 10

// node is one member: its disk, which survives crashes, and its process, which does not.
type node struct {
	w   *world
	id  uint64
	url string // where its process listens for peers
	// joins says that it came later than the founders. knows are the members that its configuration names then.
	joins bool
	knows []apply.Member
	told  int // how often it was told that its member was removed
	rng   *rand.Rand

	fs      *memfs.FS
	metas   metas
	halved  unsynced // its last commit to the state file, if that was cut in the middle
	lane    string   // whose job runs, "" between jobs
	booting bool     // the loop does not run yet
	life    int      // grows at each start; events of an earlier life do nothing
	// stalled holds until when a lane gets nothing done, lanes those of this life: both by name.
	stalled map[string]time.Duration
	lanes   map[string]*lane
	// fullUntil is when the disk has space again.
	fullUntil time.Duration
	snapshot  time.Duration  // when it made the last one
	twist     twist          // what its memory did to it
	furthest  uint64         // the highest index that it has applied, ever
	disks     disks          // that are not in it, or not its own
	hurt      bool           // its files are damaged, as far as is known
	lie       *lie           // what its disk is about to do, nil if nothing
	lying     bool           // its disk does not hold what reads show
	logEnd    uint64         // where its log ended before it was damaged; 0: it was not, or has started since
	crashing  func(memfs.Op) // ends the process at the file operation at which it is to die; nil if at none
	rotten    string         // its state file that was damaged in this life, and may still be the one in use
	rottenLog []place        // of its log, damaged in this life
	lastRot   place          // the latest injected corruption of its WAL, also from an earlier life
	failing   *diskError     // of its disk, nil if that works
	frozen    bool           // stays down while the others must make progress
	paused    bool           // the process gets no time
	awayAt    time.Duration  // when it last ended, or a pause of it began or ended
	held      []func()       // what it would have done meanwhile, in order
	rate      float64        // of its clock, per true second
	step      time.Duration  // of its wall clock
	silenced  int            // messages of earlier lives than this one get lost
	met       map[uint64]int // by id of another node: its life that this process is connected to
	peers     addresses
	raft      *raftnode.Node // nil while down
	view      *apply.View    // as last published
	users     *auth.State    // that the checker has asked last
	stat      raftnode.Status
	report    *peerpb.Report // what its peers get in response to a ping
	shown     shown          // the last that the checker has seen, in any life
	promise   promise        // what it has said to others, in all its lives
	core      bool           // one of those that must make progress in the second phase

	// With socketsFirst, the messages that arrive during a pause wait in unread, and precede all that is held.
	socketsFirst bool
	unread       []func()

	steps     stepTracker
	priority  uint32 // the leader priority of its process
	slowSyncs slowPeriod
	applyLag  time.Duration // the latency of each job on the apply lane in a trial

	manualPlacement bool // of its process
	disturbed       bool // its current fault is a drill
	hardStateHangs  bool // the wal lane stalls when it has to save a new term
}

// newNode makes a node with an empty disk, which is yet to start.
func newNode(w *world, id uint64) *node {
	n := &node{w: w, id: id, url: fmt.Sprintf("http://10.0.0.%d:2380", id)}
	n.rng, n.stalled = rand.New(rand.NewPCG(w.seed, 0x100+id)), map[string]time.Duration{}
	n.rate = 1 + (w.rng.Float64()*2-1)*w.opt.Drift
	n.fs = memfs.New(w.rng.Uint64(), n.mapRoot())
	if w.opt.CopyOnWrite {
		n.fs.SetCopyOnWrite()
	}
	return n
}

// member is the node as the others know it.
func (n *node) member() apply.Member {
	return apply.Member{ID: n.id, Name: fmt.Sprintf("n%d", n.id), PeerURLs: []string{n.url}}
}

// serving reports whether the node's process runs and has a state.
func (n *node) serving() bool { return n.raft != nil && !n.paused && n.view != nil }

// start boots the process on the disk as it is. A crash may strike during the boot.
func (n *node) start() {
	n.life++
	life := n.life
	n.w.trace.event(n.w.queue.now, n.id, "start", uint64(life))
	n.view, n.stat, n.rotten, n.rottenLog, n.met = nil, raftnode.Status{}, "", nil, map[uint64]int{}
	n.crashing, n.lane, n.booting = nil, "", true
	n.steps.n, n.priority = n, n.drawPriority()
	n.fs.SetHook(n.operation)
	n.twist.armed, n.twist.reborn = false, n.twist.index > 0
	if n.w.faulty && !n.w.quiet() && n.w.opt.CrashAtFileOp && n.rng.IntN(3) > 0 {
		n.crashAt(1 + n.rng.IntN(100)) // while booting, or soon after
	}
	var opened *raftnode.Node
	segments := n.segments()
	crashed, err := memfs.Catch(func() (err error) {
		opened, err = raftnode.Open(n.env(life), n.config(life))
		return err
	})
	n.booting = false
	switch {
	case crashed:
		n.crash(n.rng.Float64() < n.w.opt.PowerLoss)
		return
	case errors.Is(err, env.ErrNoSpace):
		// It says so, and whoever looks after it starts it again.
		n.w.count.NoRoomToStart++
		n.crash(false)
		return
	case errors.Is(err, errDisk):
		n.w.count.EndedByError++
		n.crash(n.rng.Float64() < n.w.opt.PowerLoss)
		return
	case n.disks.original != nil && errors.Is(err, wal.ErrHardStateLost):
		n.outed("at its start")
		return
	case err != nil:
		n.w.violation("node %d does not start: %v", n.id, err)
		return
	}
	if !opened.Status().Restoring && slices.Equal(segments, n.segments()) {
		n.w.count.NoRoomToStart++ // the first write creates the segment
	}
	n.w.check.remembers(n)
	n.raft, n.peers = opened, addresses{callers: map[uint64]string{}}
	n.w.ran()
	n.guard(opened.Start)
	n.report = nil
	n.living(life, func() { n.ping(life) })()
	if n.w.opt.MemberChanges && n.raft == opened {
		n.redial()
	}
}

func (n *node) config(life int) raftnode.Config {
	cfg := raftnode.Config{
		ClusterID:       clusterID,
		MemberID:        n.id,
		Dir:             fmt.Sprintf("n%d", n.id),
		Members:         n.members(),
		Joining:         n.joins,
		HastenElection:  n.w.opt.HastenElection,
		FlushOps:        n.w.opt.FlushOps,
		FlushInterval:   n.w.opt.FlushInterval,
		SnapshotEntries: n.w.opt.SnapshotEntries,
		CatchUpEntries:  n.w.opt.CatchUpEntries,
		SegmentBytes:    n.w.segment(),
		BallastBytes:    n.w.ballast(),
		ChunkBytes:      64 << 20, // all of it: how long bbolt's file is depends on how it walks its maps, see cutPiece
		MaxPending:      n.w.opt.MaxPending,
		MaxPendingBytes: n.w.opt.MaxPendingBytes,
		CheckInterval:   n.w.opt.CheckEvery,
		Recent:          mvcc.Recent{Rows: n.w.opt.RecentRows},
		ScrubRate:       n.w.scrubRate(),
		ScrubInterval:   n.w.opt.ScrubEvery,
		// Short, so that notices come in the middle of everything.
		ProgressInterval: time.Second,
		Backend:          backend.Options{MapBytes: 64 << 20, StepBytes: defragmentStepBytes, NoSync: true, IgnoreLayout: true},
		Publish: func(s raftnode.Status, v *apply.View) {
			if n.life == life {
				old := n.stat
				n.w.count.Scrubbed += found(old.Scrub, s.Scrub)
				n.w.count.ScrubPasses += int(s.Scrub.Passes - old.Scrub.Passes)
				n.stat, n.view = s, v
				if n.logEnd > 0 {
					n.logWhole()
				}
				n.twist.follow(n, old, s, v != nil)
				n.furthest = max(n.furthest, s.Applied)
				n.w.check.published(n, s, v)
				n.healed()
				n.steps.published()
			}
		},
		LeaderPriority: n.priority,
		Report:         func(r *peerpb.Report) { n.report = r },
		Disturbed:      func() bool { return n.disturbed },
		Logger:         n.w.trace.logger(n),
		Peers:          n.setPeers,
		Send:           port{n}.Send,
		BeforeApply:    n.beforeApply,
		// Every other node defers all reads for the responses of writes.
		ResponseReadBytes: int(n.id % 2),
		Observe: raftnode.Observer{
			Snapshot: func(time.Duration) { n.copied() },
			Apply:    func(_ time.Duration, entries []*raftpb.Entry, _ *apply.Work) { n.w.check.applied(n, entries) },
		},
		Failed: func(err error) { n.failed(life, err) },
	}
	cfg.InitialCompression = n.w.opt.Compression == compressionInitial
	limitLog(&cfg, n.w.opt.LogBytes)
	limitMemory(&cfg, n.w.opt.Memory)
	if n.id%2 == 1 {
		cfg.Pacer = underPressure{}
	}
	if n.disks.clone { // what it publishes is not what the node does of which it is a copy
		cfg.Publish, cfg.Observe = nil, raftnode.Observer{}
	}
	if n.w.configure != nil {
		n.w.configure(&cfg)
	}
	n.manualPlacement = cfg.ManualPlacement
	return cfg
}

// copied counts a snapshot that was made.
func (n *node) copied() {
	n.w.count.Snapshots++
	if n.snapshot > 0 && n.w.queue.now-n.snapshot < time.Second {
		n.w.count.QuickSnapshots++
	}
	n.snapshot = n.w.queue.now
}

// env is the node's world for one life. Once that life is over, nothing it had planned happens.
func (n *node) env(life int) env.Env {
	lanes := map[string]*lane{}
	n.lanes = lanes
	e := env.Env{
		Clock: &clock{n: n, life: life},
		FS:    n.fs,
		Rand:  rand.New(rand.NewPCG(n.rng.Uint64(), n.rng.Uint64())),
		Post:  func(f func()) { n.w.queue.after(0, n.living(life, f)) },

		Together: env.OneByOne,
		GiveWay:  func() {},
	}
	e.Lane = func(name string) env.Lane {
		if lanes[name] == nil {
			lanes[name] = &lane{n: n, life: life, name: name}
		}
		return lanes[name]
	}
	return e
}

// living returns f guarded: it runs only in the same life, once the process has time again, and a crash in it ends that
// life.
func (n *node) living(life int, f func()) func() {
	var run func()
	run = func() {
		switch {
		case n.life != life:
		case n.paused:
			n.held = append(n.held, run)
		default:
			n.guard(f)
		}
	}
	return run
}

// guard runs a piece of the process; a crash at a file operation in it takes the process down.
func (n *node) guard(f func()) {
	if crashed, _ := memfs.Catch(func() error { f(); return nil }); crashed {
		n.crash(n.rng.Float64() < n.w.opt.PowerLoss)
	}
}

// operation is the hook that every file operation of the process passes.
func (n *node) operation(op memfs.Op) error {
	n.owned(op)
	n.quarantines(op)
	n.stateSynced(op)
	n.countReuse(op)
	n.followRot(op)
	if n.crashing != nil {
		n.crashing(op)
	}
	if n.switches(op) && n.w.faulty && n.w.opt.CrashEvery > 0 && n.rng.IntN(3) == 0 {
		n.crashHere(op)
	}
	if err := n.diskError(op); err != nil || n.lie == nil {
		return err
	}
	return n.deceived(op)
}

// crash ends the process. After a power loss any part of what was not synced may be missing.
func (n *node) crash(powerLoss bool) {
	kind := "killed"
	if powerLoss {
		kind = "power lost"
	}
	n.w.trace.event(n.w.queue.now, n.id, kind, uint64(n.life))
	n.w.count.Crashes++
	if n.committing() {
		n.w.count.CrashesBesideCommits++
	}
	n.fs.Kill() // closing what the process had open must change nothing
	if n.raft != nil {
		n.raft.Abandon()
	}
	n.raft, n.view, n.paused, n.held, n.awayAt = nil, nil, false, nil, n.w.queue.now
	n.crashing, n.lie, n.unread = nil, nil, nil
	n.life++
	for _, other := range n.w.nodes {
		if other != n {
			n.w.net.gone(link{other.id, n.id})
		}
	}
	lied := n.lying
	n.w.ran()
	if powerLoss {
		before := n.fs
		n.fs = n.fs.CrashClone(rand.New(rand.NewPCG(n.rng.Uint64(), 0)), n.mapRoot())
		if lied {
			n.exposed(before)
		}
	} else {
		n.fs = n.fs.ProcessCrash()
	}
	n.w.trace.event(n.w.queue.now, n.id, "disk", n.fs.Fingerprint(ofBbolt))
	if powerLoss {
		n.copyDirectory()
	}
	if n.w.faulty && n.w.opt.Rot > 0 && n.rng.Float64() < n.w.opt.Rot && !lied && n.disks.original == nil {
		n.rot()
	}
	if n.w.faulty && n.w.opt.Impostors > 0 {
		n.exchange()
	}
	life := n.life
	n.w.queue.after(exponential(n.rng, n.w.opt.DownFor), func() {
		if n.life == life {
			n.restart()
		}
	})
}

// restart starts a node that is down, unless a fault or a trial keeps it down.
func (n *node) restart() {
	if n.raft == nil && !n.frozen && !n.disks.out {
		n.start()
	}
}

// ofBbolt reports whether a file depends on bbolt's layout, which differs from run to run: a quarantine note names the corrupt page.
func ofBbolt(name string) bool { return path.Base(name) == "condemned" }

// mapRoot is a fresh folder on the RAM disk for the files that bbolt maps.
func (n *node) mapRoot() string {
	dir := filepath.Join(n.w.dir, fmt.Sprintf("n%d-%d", n.id, n.life))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		panic(err)
	}
	return dir
}

// scrubPerSecond is enough for a pass to take a moment.
const scrubPerSecond = 128 << 10

func (w *world) scrubRate() int64 {
	if w.opt.ScrubEvery > 0 {
		return scrubPerSecond
	}
	return -1
}

// lane runs each job in one step, at the moment when it would be done; while the lane is stalled, at its end.
type lane struct {
	n    *node
	life int
	name string
	free time.Duration // when the last job queued will be done
	jobs []func()      // oldest first
	due  int           // how many of them would be done by now, but for the stall
}

func (l *lane) Do(work func() error, done func(error)) {
	l.jobs = append(l.jobs, func() {
		l.n.lane = l.name
		var err error
		l.n.ownCommits(l.name, func() { err = work() })
		l.n.lane = ""
		if l.name == "wal" {
			l.n.steps.walJobEnded(err)
		}
		l.n.w.queue.after(0, l.n.living(l.life, func() { done(err) }))
	})
	l.free = max(l.free, l.n.w.queue.now) + exponential(l.n.rng, l.n.w.opt.LaneTime)
	if l.name == "wal" || l.name == "flush" {
		l.free += l.n.w.diskTime + l.n.syncDelay(l.free)
		if slow := l.n.w.slowDisk; slow != nil && slow(l.n) {
			l.free += slowDisk
		}
		if syncTime := l.n.w.syncTime; syncTime != nil {
			l.free += syncTime(l.n)
		}
	}
	if l.n.w.slowVotes > 0 && l.savesTerm() {
		l.free += l.n.w.slowVotes
	}
	if l.n.hardStateHangs && l.savesTerm() {
		l.n.stall(l.name, time.Hour)
	}
	if l.name == "apply" {
		l.free = max(l.free, l.n.w.queue.now+l.n.applyLag)
	}
	l.n.w.queue.at(l.free, l.n.living(l.life, l.next))
}

// savesTerm reports whether this is the wal lane of a node whose term is not durable yet.
func (l *lane) savesTerm() bool {
	return l.name == "wal" && l.n.raft != nil && l.n.raft.Status().Term > l.n.w.check.synced(l.n).term
}

// next finishes the oldest job, unless the lane is stalled.
func (l *lane) next() {
	if l.n.stalled[l.name] > l.n.w.queue.now {
		l.due++
		return
	}
	job := l.jobs[0]
	l.jobs[0], l.jobs = nil, l.jobs[1:]
	job()
}

type port struct{ n *node }

func (p port) Send(to uint64, m *peerpb.Message) { p.n.w.net.send(p.n, to, m) }

func exponential(rng *rand.Rand, mean time.Duration) time.Duration {
	return time.Duration(rng.ExpFloat64()*float64(mean)) + time.Microsecond
}
