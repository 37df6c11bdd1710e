package sim

import (
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

// crashes end processes, between events or at a file operation, and cut the power of some.
type crashes struct{ noFault }

func (crashes) floors() []floor {
	return []floor{{6, "crashes", 10_000, func(c *Counts) int { return c.Crashes }}, faultFloor(57, unsyncedCopies, 2000)}
}

func (crashes) calm(n *node) { n.crashing = nil }

func (crashes) plan(w *world) {
	w.every(w.opt.CrashEvery, func() {
		power := w.rng.Float64() < w.opt.PowerLoss
		if w.rng.Float64() < w.opt.AllAtOnce {
			for _, n := range w.nodes {
				w.strike(n, power)
			}
			return
		}
		w.strike(w.nodes[w.rng.IntN(len(w.nodes))], power)
	})
}

// strike crashes a node that is up: now, or at one of its next file operations.
func (w *world) strike(n *node, power bool) {
	switch {
	case n.raft == nil:
	case w.opt.CrashAtFileOp && w.rng.IntN(4) > 0:
		n.crashAt(1 + w.rng.IntN(30))
	default:
		n.crash(power)
	}
}

// kill ends a process and keeps it down. Its messages in flight are lost.
func (n *node) kill() {
	n.frozen = true
	n.crash(false)
	n.silenced = n.life
}

// pointClasses is the number of classes into which crashAt divides the fault points.
const pointClasses = 24

// crashAt lets the process crash at its k-th file operation from now. Every other time only one random class of fault
// points counts. Without that nearly all crashes would strike appends to the log.
func (n *node) crashAt(k int) {
	class := uint64(n.rng.IntN(2 * pointClasses)) // from pointClasses on, all operations count
	if class < pointClasses {
		k = 1
	}
	n.crashing = func(op memfs.Op) {
		if class < pointClasses && xxhash.Sum64String(faultPoint(op))%pointClasses != class {
			return
		}
		if k--; k == 0 {
			n.crashHere(op)
		}
	}
}

// crashHere ends the process at a file operation.
func (n *node) crashHere(op memfs.Op) {
	n.w.count.CrashedAt[faultPoint(op)]++
	panic(memfs.Crash{Op: op})
}

// faultPoint names an operation without the numbers in its path.
func faultPoint(op memfs.Op) string {
	return string(op.Kind) + " " + faultName(op.Name)
}

func faultName(path string) string {
	var name []byte
	for _, b := range []byte(path) {
		in := len(name) > 0 && name[len(name)-1] == '#' // in a number
		if b >= '0' && b <= '9' || in && b >= 'a' && b <= 'f' {
			if !in {
				name = append(name, '#')
			}
			continue
		}
		name = append(name, b)
	}
	return string(name)
}

const (
	// goneLimit is how soon another node must stand for election. Without the news that the leader is gone it takes two seconds.
	goneLimit = 1200 * time.Millisecond
	// quickDelay is the delay of networks on which asking for votes takes little of goneLimit.
	quickDelay = 5 * time.Millisecond
)

// trial kills the leader. The others hear that its machine refuses connections, and one of them stands for election before an
// election timeout is over. Messages of the leader that are on their way are lost: peers hear of the end of a connection only
// after all that it brings.
func (crashes) trial(w *world) {
	if w.opt.CrashEvery == 0 || len(w.nodes) == 1 || w.opt.DelayMean > quickDelay {
		return
	}
	w.within(fullLimit, func() bool { return w.leaderNode() != nil && w.settled() }, "no leader that all follow")
	if w.failure != "" {
		return
	}
	lead := w.leaderNode()
	term := lead.stat.Term
	w.count.GoneTrials++
	w.trace.event(w.queue.now, lead.id, "trial: the leader's process ends")
	lead.kill()
	w.within(goneLimit, func() bool {
		return slices.ContainsFunc(w.nodes, func(n *node) bool { return n != lead && n.stat.Term > term })
	}, "the leader's process has ended, and nobody stood for election")
	lead.frozen = false
	if w.failure == "" {
		lead.start()
	}
	w.within(fullLimit, w.writes(1, nil), "a leader's process ended, and no write was accepted")
}
