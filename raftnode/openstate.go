package raftnode

import (
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// A start opens the state file in two steps. It reads the file beside the log. It writes to it only when it knows that the two belong
// together, because a start that is refused must leave the state as it is.

const stateMissing = "the state file is missing"

// readState reads the state file at a start. It returns nil if the file is missing or damaged. That is no error here: the log or a peer
// has what it held.
func (n *Node) readState() (*backend.Surveyed, error) {
	ok, err := backend.Exists(n.env.FS, stateDir)
	if err != nil {
		return nil, fmt.Errorf("look for state: %w", err)
	}
	if !ok {
		n.lost.reason = stateMissing
		return nil, nil
	}
	file, err := n.surveyState(len(n.listed) == 1)
	return file, n.unlessDamaged(err)
}

// openState opens what readState has returned for writing. For listFree see [backend.Surveyed.Open].
func (n *Node) openState(file *backend.Surveyed, listFree bool) error {
	tried := false
	return ballast.Spend(n.env.FS, func() (err error) {
		if tried { // the attempt before has closed it
			file, err = n.readState()
		}
		tried = true
		if file == nil {
			return err
		}
		return n.unlessDamaged(n.openSurveyed(file, listFree))
	})
}

// loadSuspectState takes both steps on a running node, for a state that two starts did not survive.
func (n *Node) loadSuspectState() error {
	file, err := n.surveyState(true)
	if err != nil {
		return err
	}
	return n.openSurveyed(file, false) // only lane flush writes to a state that may be in use
}

func (n *Node) surveyState(insist bool) (*backend.Surveyed, error) {
	o := n.cfg.Backend
	o.Insist = insist
	quarantine := ""
	o.Recheck = func(reason string) bool { // the survey is a full check, which outweighs the verdict of an earlier process
		quarantine = reason
		return apply.Recheckable(reason)
	}
	var m *apply.Machine
	file, err := backend.Survey(n.env.FS, stateDir, o, func(db *backend.DB) (err error) {
		m, err = n.openMachine(db)
		return err
	})
	if err != nil {
		return nil, err
	}
	if quarantine != "" {
		n.logger.Warn("quarantined state file passed a full check and is used again", "quarantined-for", quarantine)
	}
	n.state.db, n.state.machine = file.DB(), m
	return file, nil
}

func (n *Node) openSurveyed(file *backend.Surveyed, listFree bool) error {
	err := file.Open(listFree)
	if err != nil {
		n.state.db, n.state.machine = nil, nil
	}
	return err
}

// unlessDamaged notes damage, with which a start goes on, and returns any other error.
func (n *Node) unlessDamaged(err error) error {
	if errors.Is(err, backend.ErrDamaged) {
		return n.stateLost(err)
	}
	return err
}

// stateLost notes that the state file cannot be used. It quarantines a file that failed the full check of a start.
func (n *Node) stateLost(why error) error {
	n.lost = stateLoss{reason: why.Error(), suspect: errors.Is(why, backend.ErrSuspect), since: n.env.Clock.Now()}
	n.logger.Warn("state file is corrupt and will be rebuilt", withStack(why)...)
	if n.lost.suspect {
		return nil
	}
	return backend.Condemn(n.env.FS, stateDir, n.lost.reason)
}
