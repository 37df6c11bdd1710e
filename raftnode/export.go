package raftnode

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// An export gives the state to a client, who keeps it as a snapshot. It holds every write that was acknowledged before it was asked
// for, if there is a leader to confirm that, and whatever this node has applied otherwise: a cluster that has lost its majority is
// when a snapshot is wanted most.
//
// The client reads the state file itself, as it was after one flush, while the node goes on. Meanwhile the file cannot reuse its
// pages, so it grows under writes, and it can be neither closed nor mapped anew. So the node takes an export back when it needs the
// file, or its disk the space.

// Export is one client's wish for the state.
type Export struct {
	// Ready runs once, on the loop: with the state, or with the reason why there is none. Whoever gets a state closes it, and then
	// calls EndExport.
	Ready func(*apply.Export, error)
	// Recalled runs on the loop if the state is needed back at once, and is told why. The state must be closed as soon as it can be,
	// because the node may wait for that.
	Recalled func(why error)
	// Unconfirmed is set before Ready runs if no leader has confirmed that the state has all that was acknowledged, and says why.
	Unconfirmed error

	state    *apply.Export // from the flush on
	start    time.Duration
	flushing bool // the state is on its way; until then the node keeps the export, so that somebody closes it
	given    bool // Ready has run with it
	over     bool
}

const (
	maxExports = 2
	// exportsHoldUp is how long a commit may take to a file that has outgrown its mapping. Longer, and it waits for the exports,
	// and others who want to read the file wait for the commit.
	exportsHoldUp = time.Second
)

// Why there is no export, or no more.
var (
	// ErrTooManyExports: as many as may be are under way.
	ErrTooManyExports = fmt.Errorf("this member is already sending %d snapshots", maxExports)
	// ErrExportNoSpace: a commit has found the disk full, and the state file cannot reuse pages while an export is read.
	ErrExportNoSpace = errors.New("this member's disk is nearly full, and sending a snapshot needs additional space")
	// ErrExportState: the state is lost or has diverged, or another one takes its place.
	ErrExportState = errors.New("the state of this member is being replaced")
	// ErrExportHoldsUp: the state file has to be mapped anew.
	ErrExportHoldsUp = errors.New("this member's state file must be remapped to grow, and the snapshot was blocking that")
)

// Export gives e the state.
func (n *Node) Export(e *Export) {
	if err := n.refusesExport(); err != nil {
		e.Ready(nil, err)
		return
	}
	if len(n.exports) >= maxExports {
		e.Ready(nil, ErrTooManyExports)
		return
	}
	n.exports = append(n.exports, e)
	e.start = n.env.Clock.Now()
	newest := &Read{}
	stop := n.env.Clock.After(n.cfg.electionTimeout(), func() { n.CancelRead(newest) })
	newest.Done = func(_ *apply.View, err error) {
		stop()
		if e.over {
			return
		}
		e.Unconfirmed = err
		n.pinExport(e)
	}
	n.ReadIndex(newest)
}

// refusesExport says why this node has no state to give now.
func (n *Node) refusesExport() error {
	switch {
	case n.stopped:
		return ErrStopped
	case n.phase() != running && n.damage() != "":
		return fmt.Errorf("%w: %s", ErrExportState, n.damage())
	case n.phase() != running:
		return ErrExportState
	}
	return nil
}

// pinExport brings all that was applied to the state file, and gives that state away.
func (n *Node) pinExport(e *Export) {
	err := n.refusesExport()
	if err == nil && n.applied < n.caughtUp {
		err = ErrNotReady
	}
	if err != nil {
		n.recall(e, err)
		return
	}
	e.flushing = true
	n.startFlush(func(f *apply.Flush) (err error) {
		e.state, err = f.Export()
		return err
	}, func(err error) {
		e.flushing = false
		switch {
		case e.over:
			e.close()
			n.forgetExport(e)
		case errors.Is(err, env.ErrNoSpace):
			n.recall(e, ErrExportNoSpace)
		case err != nil:
			n.recall(e, ErrExportState)
		default:
			e.given = true
			e.Ready(e.state, nil)
		}
	})
}

func (e *Export) close() {
	if e.state != nil {
		e.state.Close()
	}
}

// EndExport says that an export is over, whether it was given a state yet or not, and why, if it failed. A state that it was given
// is closed.
func (n *Node) EndExport(e *Export, err error) {
	if e.over {
		return // what was wrong with a state that is not in use any more does not matter
	}
	n.forgetExport(e)
	switch {
	case errors.Is(err, backend.ErrDamaged):
		n.StateDamaged(err)
	case err == nil && e.given:
		observe(n.cfg.Observe.Export, n.env.Clock.Now()-e.start)
	}
}

func (n *Node) forgetExport(e *Export) {
	if e.over = true; e.flushing {
		return
	}
	n.exports = slices.DeleteFunc(n.exports, func(o *Export) bool { return o == e })
}

// recall ends an export from this side.
func (n *Node) recall(e *Export, why error) {
	n.forgetExport(e)
	if e.given {
		e.Recalled(why)
		return
	}
	e.Ready(nil, why)
}

// recallExports takes back all states that were given away.
func (n *Node) recallExports(why error) {
	for _, e := range slices.Clone(n.exports) {
		if !e.over {
			n.recall(e, why)
		}
	}
}

// tickExports takes the exports back when they may be what the state file waits for.
func (n *Node) tickExports(now time.Duration) {
	if c := n.flush.committing; c == 0 || now-c < exportsHoldUp {
		return
	}
	blocks := func(e *Export) bool { return e.given && e.state.Mapping().Outgrown(n.flush.size) }
	if slices.ContainsFunc(n.exports, blocks) || n.sender.blocksRemap(n.flush.size) {
		n.recallExports(ErrExportHoldsUp)
		n.sender.abortStreams()
	}
}
