package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/local"
	"github.com/quorumkv/quorumkv/internal/local/control"
)

// supervisor starts, watches and stops the nodes of `quorumkv cluster`, and tells the user. One goroutine, run's, decides
// everything.
type supervisor struct {
	*local.Cluster
	exits  <-chan local.Exit   // of nodes that died; room for one of each, so that nobody who sends ever waits
	calls  <-chan control.Call // nil if the directory can have no socket
	faults *playground

	caller     control.Request // how the user calls the program, for hints
	givenDir   string          // as the user has typed it
	token      string          // admits drills; empty if they are disabled
	showsToken bool
	out        io.Writer
	onTerminal bool

	layout   layout
	count    int                               // how many nodes there are to be, 0 for as many as there are
	settings func(index int) map[string]string // of each node

	healthLimit time.Duration // for all nodes to become healthy
	leaveLimit  time.Duration // for nodes to leave the cluster
	// minorityLimit is how long nodes may take that are to go on without others, when these do not run.
	minorityLimit time.Duration
	stopLimit     time.Duration // for one node to stop before it is killed
}

// run returns once no node runs any more: nil when stop asked for it. Once hurry has ended, nodes are killed.
func (s *supervisor) run(stop, hurry context.Context) error {
	stay, leave := s.parted()
	dir, introduce := s.Dir(), s.introduce
	if s.onTerminal {
		dir, introduce = s.shownDir(), s.showScreen
	}
	fmt.Fprintf(s.out, "starting %s in %s%s\n", display.Count(len(stay), "member"), dir, farewell(leave))
	err := s.Start()
	if err == nil {
		err = s.awaitHealth(stop, stay, 0)
	}
	if err == nil && stop.Err() == nil {
		err = s.resize(stop, hurry)
	}
	if err == nil {
		err = writeEnvFile(s.Cluster, s.token) // with the members that have come
	}
	if err == nil && stop.Err() == nil {
		introduce(stop)
		err = s.watch(stop)
	}
	s.stop(hurry)
	return err
}

// awaitHealth returns nil when these nodes are healthy or stop has ended. As many others are healthy already. A node that was removed, which
// it may learn only when it is started again, ends with status 0: the cluster goes on without it.
func (s *supervisor) awaitHealth(stop context.Context, nodes []*local.Node, others int) error {
	waiting, giveUp := context.WithCancel(stop)
	defer giveUp()
	var gone []*local.EndedError
	for {
		total := len(nodes) + others
		err := s.AwaitHealthy(waiting, s.healthLimit, local.Progress{
			Healthy: func(n *local.Node, count int) {
				if !s.onTerminal {
					fmt.Fprintf(s.out, "%s is healthy (%d of %d)\n", n.Name, count+others, total)
				}
			},
			Waiting: func(elapsed time.Duration, whom string) {
				fmt.Fprintf(s.out, "%.0f s: waiting for %s\n", elapsed.Seconds(), whom)
				if elapsed >= s.minorityLimit && s.minorityRuns() {
					giveUp()
				}
			},
		}, nodes...)
		e, ended := errors.AsType[*local.EndedError](err)
		switch {
		case stop.Err() != nil:
			return nil
		case ended && e.Clean && len(nodes) > 1:
			gone = append(gone, e)
			nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *local.Node) bool { return n == e.Node })
			continue
		case waiting.Err() != nil:
			return s.minority()
		case err != nil:
			return err
		}
		break
	}
	for _, e := range gone {
		if !s.wasRemoved(stop, e.Node) {
			return e
		}
		if err := s.forget(e.Node); err != nil {
			return err
		}
	}
	return nil
}

// watch reports nodes that die and carries out commands, until stop ends or all nodes have died.
func (s *supervisor) watch(stop context.Context) error {
	for {
		select {
		case <-stop.Done():
			return nil
		case call := <-s.calls:
			call.Respond <- s.faults.carryOut(stop, call.Request, s.out)
		case e := <-s.exits:
			if err := s.handleExit(stop, e); err != nil {
				return err
			}
		}
	}
}

// handleExit returns an error when no member is left. One that the user has killed with a command, or has restarted by hand, is left.
func (s *supervisor) handleExit(stop context.Context, e local.Exit) error {
	switch {
	case !slices.Contains(s.Nodes(), e.Node): // it has left
		return nil
	case e.Clean && s.wasRemoved(stop, e.Node):
		return s.forget(e.Node)
	}
	condition := s.faults.settle(stop, electionLimit)
	if stop.Err() != nil { // the survey was cut short
		return nil
	}
	s.reportDeath(e, condition)
	left := s.Select(func(n *local.Node) bool { return n.Runs() || s.faults.killed[n] })
	switch {
	case len(left)+len(condition.Responding)+len(s.exits) > 0:
		return nil
	case len(s.Nodes()) == 1:
		return fmt.Errorf("the only member exited; the logs are in %s", s.Dir())
	}
	return fmt.Errorf("all %d members exited; the logs are in %s", len(s.Nodes()), s.Dir())
}

// stop stops the nodes one after the other.
func (s *supervisor) stop(hurry context.Context) {
	fmt.Fprintln(s.out, "stopping")
	for _, n := range s.Select((*local.Node).Paused) {
		_ = n.Continue() // so that it does not delay the others; it fails only if the process has ended
	}
	for _, n := range s.StopOrder(hurry) {
		if n.Runs() {
			s.stopNode(n, hurry)
		}
	}
}

func (s *supervisor) stopNode(n *local.Node, hurry context.Context) {
	slow, limit := time.NewTimer(signalGrace), time.NewTimer(s.stopLimit)
	defer slow.Stop()
	defer limit.Stop()
	// Both fail only when the process has ended, which Done tells as well.
	terminate, kill := func() { _ = n.Terminate() }, func() { _ = n.Kill() }
	terminate()
	for {
		select {
		case <-n.Done():
			if exit, _ := n.Exit(); exit.Clean {
				fmt.Fprintf(s.out, "%s stopped\n", n.Name)
			} else {
				fmt.Fprintf(s.out, "%s stopped with an error (%s): %s\n", n.Name, exit.Reason, exit.LastLine())
			}
			return
		case <-slow.C:
			fmt.Fprintf(s.out, "waiting for %s; press Ctrl-C again to kill the remaining members\n", n.Name)
		case <-limit.C:
			fmt.Fprintf(s.out, "%s did not stop within %v: killed\n", n.Name, s.stopLimit)
			kill()
			return
		case <-hurry.Done():
			fmt.Fprintf(s.out, "%s killed\n", n.Name)
			kill()
			return
		}
	}
}
