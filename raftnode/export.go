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

	unflushed bool // the disk was already full when the state was pinned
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
func (n *Node) Export(e *Export) { n.exports.start(e) }

// EndExport says that an export is over, whether it was given a state yet or not, and why, if it failed. A state that it was given
// is closed.
func (n *Node) EndExport(e *Export, err error) { n.exports.end(e, err) }

// exporter keeps the exports that may pin the state file.
type exporter struct {
	*replica
	host interface {
		ReadIndex(*Read)
		CancelRead(*Read)
		StateDamaged(why error)
		phase() phase
		damage() string
	}
	state *stateStore

	active []*Export
}

func (x *exporter) start(e *Export) {
	if err := x.refusal(); err != nil {
		e.Ready(nil, err)
		return
	}
	if len(x.active) >= maxExports {
		e.Ready(nil, ErrTooManyExports)
		return
	}
	x.active = append(x.active, e)
	e.start = x.env.Clock.Now()
	newest := &Read{}
	stop := x.env.Clock.After(x.cfg.electionTimeout(), func() { x.host.CancelRead(newest) })
	newest.Done = func(_ *apply.View, err error) {
		stop()
		if e.over {
			return
		}
		e.Unconfirmed = err
		x.pin(e)
	}
	x.host.ReadIndex(newest)
}

// refusal says why this node has no state to give now.
func (x *exporter) refusal() error {
	switch {
	case x.stopped:
		return ErrStopped
	case x.host.phase() != running && x.host.damage() != "":
		return fmt.Errorf("%w: %s", ErrExportState, x.host.damage())
	case x.host.phase() != running:
		return ErrExportState
	}
	return nil
}

// pin brings all that was applied to the state file, and gives that state away.
func (x *exporter) pin(e *Export) {
	err := x.refusal()
	if err == nil && x.applied < x.caughtUp {
		err = ErrNotReady
	}
	if err != nil {
		x.recall(e, err)
		return
	}
	e.flushing = true
	x.state.startFlush(func(f *apply.Flush) (err error) {
		e.state, err = f.Export()
		return err
	}, func(err error) {
		if errors.Is(err, env.ErrNoSpace) && !e.over && x.refusal() == nil {
			x.pinUnflushed(e)
			return
		}
		x.deliver(e, err)
	})
}

// pinUnflushed gives away the state file together with the changes for which it has no space.
func (x *exporter) pinUnflushed(e *Export) {
	e.unflushed = true
	x.state.betweenFlushes(barrier, func() (err error) {
		if x.state.machine == nil {
			return ErrExportState
		}
		e.state, err = x.state.machine.ExportUnflushed()
		return err
	}, func(err error) { x.deliver(e, err) })
}

func (x *exporter) deliver(e *Export, err error) {
	e.flushing = false
	switch {
	case e.over:
		e.close()
		x.forget(e)
	case err != nil:
		x.recall(e, ErrExportState)
	default:
		e.given = true
		e.Ready(e.state, nil)
	}
}

func (e *Export) close() {
	if e.state != nil {
		e.state.Close()
	}
}

func (x *exporter) end(e *Export, err error) {
	if e.over {
		return // what was wrong with a state that is not in use any more does not matter
	}
	x.forget(e)
	switch {
	case errors.Is(err, backend.ErrDamaged):
		x.host.StateDamaged(err)
	case err == nil && e.given:
		observe(x.cfg.Observe.Export, x.env.Clock.Now()-e.start)
	}
}

func (x *exporter) forget(e *Export) {
	if e.over = true; e.flushing {
		return
	}
	x.active = slices.DeleteFunc(x.active, func(o *Export) bool { return o == e })
}

// recall ends an export from this side.
func (x *exporter) recall(e *Export, why error) {
	x.forget(e)
	if e.given {
		e.Recalled(why)
		return
	}
	e.Ready(nil, why)
}

// recallForSpace takes back the states that may have filled the disk.
func (x *exporter) recallForSpace() {
	for _, e := range slices.Clone(x.active) {
		if e.given && !e.unflushed {
			x.recall(e, ErrExportNoSpace)
		}
	}
}

// recallAll takes back all states that were given away.
func (x *exporter) recallAll(why error) {
	for _, e := range slices.Clone(x.active) {
		if !e.over {
			x.recall(e, why)
		}
	}
}
