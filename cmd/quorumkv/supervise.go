package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/local"
)

// supervisor starts, watches and stops the nodes of `quorumkv cluster`, and tells the user. One goroutine, run's, decides
// everything.
type supervisor struct {
	*local.Cluster
	exits   <-chan local.Exit // of nodes that died; room for one of each, so that nobody who sends ever waits
	command string            // how the user calls it, for hints
	token   string            // admits drills; empty: there are none
	out     io.Writer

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
	fmt.Fprintf(s.out, "starting %s in %s%s\n", display.Count(len(stay), "member"), s.Dir(), farewell(leave))
	err := s.Start()
	if err == nil {
		err = s.awaitHealth(stop, stay, 0)
	}
	if err == nil && stop.Err() == nil {
		err = s.resize(stop, hurry)
	}
	if err == nil && stop.Err() == nil {
		s.introduce(stop)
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
				fmt.Fprintf(s.out, "%s is healthy (%d of %d)\n", n.Name, count+others, total)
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

// watch reports nodes that die, until stop ends or none is left.
func (s *supervisor) watch(stop context.Context) error {
	down := map[*local.Node]bool{}
	for len(down) < len(s.Nodes()) {
		select {
		case <-stop.Done():
			return nil
		case e := <-s.exits:
			switch {
			case !slices.Contains(s.Nodes(), e.Node): // it has left
			case e.Clean && s.wasRemoved(stop, e.Node):
				if err := s.forget(e.Node); err != nil {
					return err
				}
			default:
				restarted := s.Responding(stop, slices.Collect(maps.Keys(down))...) // by the user, in another terminal
				down[e.Node] = true
				s.reportDeath(e, len(s.Nodes())-len(down)+restarted)
			}
		}
	}
	if len(down) == 1 {
		return fmt.Errorf("the only member exited; the logs are in %s", s.Dir())
	}
	return fmt.Errorf("all %d members exited; the logs are in %s", len(down), s.Dir())
}

// stop stops the nodes one after the other.
func (s *supervisor) stop(hurry context.Context) {
	fmt.Fprintln(s.out, "stopping")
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
