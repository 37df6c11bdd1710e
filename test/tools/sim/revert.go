package sim

import (
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	forksFound   = "members that stopped because their history had forked"
	forksRebuilt = "forks that only the corruption check found"
)

// reverted is a cluster whose disks were all reverted to copies from different moments. That loses acknowledged writes, so its processes run
// outside the checkers and the network of the world, to which all nodes appear to be down.
type reverted struct {
	w       *world
	running map[uint64]*raftnode.Node
}

// revertTrial ends a run. The quorum with the oldest copies starts a new history. Each other node must then either stop with proof of the
// fork or adopt that history, and must never serve a linearizable read from its own.
//
// In some trials the newer copies have a later term, which the new history uses again. Raft identifies an entry by its index and term, so it
// can then take the two logs for equal. Such a node must still stop or be rebuilt, but it serves its own history until the corruption check
// (docs/disaster-recovery.md#restore-from-volume-snapshots). Reads in a reused term are therefore not judged.
func (w *world) revertTrial() {
	if w.seed%4 != 2 || len(w.nodes) < 3 || w.failure != "" || !w.converged() || w.nodes[0].stat.Voters != len(w.nodes) {
		return
	}
	if w.opt.Impostors > 0 { // peers that have accepted the copy in cloneTrial rightly refuse the original when it restarts
		return
	}
	older, newer := w.nodes[:len(w.nodes)/2+1], w.nodes[len(w.nodes)/2+1:]
	reusesTerm := w.seed%16 == 2
	var term uint64 // of the older copies
	var copies []*memfs.FS
	for _, n := range w.nodes {
		if lead := w.leaderNode(); n == newer[0] && lead != nil && reusesTerm {
			lead.guard(func() { lead.raft.TransferLeadership(0, func(error) {}) })
		}
		w.within(4*fullLimit, w.writes(1+w.rng.IntN(16), nil), "writes were not accepted")
		w.wait(time.Second)
		copies = append(copies, n.copyDisk("volume"))
		if slices.Contains(older, n) {
			term = max(term, n.stat.Term)
		}
	}
	if w.failure != "" {
		return
	}
	w.trace.event(w.queue.now, 0, "trial: all disks reverted")
	for i, n := range w.nodes {
		n.frozen = true
		n.crash(false)
		n.fs = copies[i]
	}
	r := reverted{w: w, running: map[uint64]*raftnode.Node{}}
	defer r.stop()
	for _, n := range older {
		r.start(n, false)
	}
	w.within(progressLimit, func() bool { return r.agree(term) }, "the older copies did not elect a leader")
	for range w.rng.IntN(2) * 20 { // the new history ends before or after the old one
		r.put(older[0])
	}
	for _, n := range newer {
		r.start(n, true)
		r.readRepeatedly(n, term)
	}
	if reusesTerm {
		// If both histories end at the same index, only a corruption check shows the fork, and an idle cluster runs no checks.
		idleUntil := w.queue.now + w.opt.Heal
		w.within(2*w.opt.Heal, func() bool { return r.agree(term) || w.queue.now > idleUntil }, "time did not pass")
		if !r.agree(term) {
			r.put(older[0])
		}
	}
	w.within(w.opt.Heal, func() bool { return r.agree(term) }, "a node with a forked history neither stopped nor adopted the leader's")
	for _, n := range newer {
		w.count.Faults[forksRebuilt] += int(n.stat.HistoriesDiverged)
	}
}

func (r *reverted) start(n *node, mayFork bool) {
	n.life++
	cfg := n.config(n.life)
	cfg.BeforeApply, cfg.Observe, cfg.Peers = nil, raftnode.Observer{}, func([]apply.Member, int) {}
	cfg.Publish = func(s raftnode.Status, _ *apply.View) { n.stat = s } // for the description of a violation
	cfg.Send = func(to uint64, m *peerpb.Message) { r.send(n.id, to, proto.CloneOf(m)) }
	cfg.Failed = func(err error) {
		if !mayFork || !errors.Is(err, raftnode.ErrForked) {
			r.w.violation("node %d failed after all disks were reverted: %v", n.id, err)
		}
		r.w.count.Faults[forksFound]++
		r.w.queue.after(0, func() { r.kill(n) })
	}
	process, err := raftnode.Open(n.env(n.life), cfg)
	if err != nil {
		r.w.violation("node %d does not start on a copy of its disk: %v", n.id, err)
		return
	}
	r.running[n.id] = process
	process.Start()
}

func (r *reverted) kill(n *node) {
	if process := r.running[n.id]; process != nil {
		n.life++
		n.fs.Kill()
		process.Abandon()
		delete(r.running, n.id)
	}
}

func (r *reverted) stop() {
	for _, n := range r.w.nodes {
		r.kill(n)
	}
}

func (r *reverted) send(from, to uint64, m *peerpb.Message) {
	hello := r.running[from].Hello()
	r.w.queue.after(r.w.net.delay(), func() {
		if target := r.running[to]; target != nil {
			target.Admit(from, hello, func(err error) {
				r.w.trace.note(r.w.queue.now, "node %d receives %v; admission: %v", to, m.GetRaft(), err)
				target.Receive(hello.Boot, m)
			})
		}
	})
}

func (r *reverted) put(n *node) {
	if r.w.failure != "" {
		return
	}
	request, err := apply.EncodePut(&pb.PutRequest{Key: []byte("new history")}, nil)
	if err != nil {
		panic(err)
	}
	done := false
	r.running[n.id].Propose(&raftnode.Proposal{Request: request, Done: func(apply.Response, error) { done = true }})
	r.w.within(requestLimit, func() bool { return done }, "a write got no response")
}

func (r *reverted) readRepeatedly(n *node, oldTerm uint64) {
	if process := r.running[n.id]; process != nil {
		process.ReadIndex(&raftnode.Read{Done: func(v *apply.View, err error) {
			if err == nil && v.Term <= oldTerm {
				r.w.violation("node %d served a linearizable read from a forked history", n.id)
			}
			r.w.queue.after(100*time.Millisecond, func() { r.readRepeatedly(n, oldTerm) })
		}})
	}
}

// agree reports whether all running nodes follow a new leader, and have applied the same history.
func (r *reverted) agree(oldTerm uint64) bool {
	var hashes []uint64
	for _, n := range r.w.nodes {
		if process := r.running[n.id]; process != nil {
			s := process.Status()
			if s.Leader == 0 || s.Term <= oldTerm || s.Applied < s.Last {
				return false
			}
			hashes = append(hashes, s.HistoryHash)
		}
	}
	return len(slices.Compact(hashes)) == 1
}
