package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/local"
)

// A cluster grows and shrinks while it runs. Each step is written down in the folder so that a later start can go on from there: a new node
// before its process starts, and a node that leaves once the others have removed it.

const (
	// askLimit bounds a question to the cluster, and a change of its members.
	askLimit = 10 * time.Second
	// voteLimit is how long new nodes may take to vote. They do after some seconds.
	voteLimit  = 30 * time.Second
	retryPause = 200 * time.Millisecond
)

// resize brings the cluster, whose nodes run, to the number of nodes that there are to be.
func (s *supervisor) resize(stop, hurry context.Context) error {
	if err := s.shrink(stop, hurry); err != nil || stop.Err() != nil {
		return err
	}
	return s.grow(stop)
}

// parted returns the nodes that stay, and the last ones, which are too many.
func (s *supervisor) parted() (stay, leave []*local.Node) {
	nodes := s.Nodes()
	if s.count == 0 || s.count > len(nodes) {
		return nodes, nil
	}
	return nodes[:s.count], nodes[s.count:]
}

// shrink has the last nodes leave, one after the other.
func (s *supervisor) shrink(stop, hurry context.Context) error {
	limit, cancel := context.WithTimeout(stop, s.leaveLimit)
	defer cancel()
	for why := error(nil); ; {
		stay, leave := s.parted()
		if len(leave) == 0 {
			return nil
		}
		n, err := s.expelOne(limit, leave, stay)
		switch {
		case stop.Err() != nil:
			return nil
		case err != nil && limit.Err() != nil:
			return s.cannotLeave(leave, cmp.Or(why, err))
		case err != nil: // some may not be up yet
			if why == nil {
				fmt.Fprintf(s.out, "waiting until %s can be removed\n", names(leave))
			}
			why = err
			pause(limit, retryPause)
			continue
		}
		why = nil
		if n.Runs() {
			s.stopNode(n, hurry)
		}
		if err := s.forget(n); err != nil {
			return err
		}
	}
}

// expelOne has the cluster remove one of the nodes that leave: the last that it can do without. It may need the others until then.
func (s *supervisor) expelOne(ctx context.Context, leave, stay []*local.Node) (*local.Node, error) {
	var why error
	for _, n := range slices.Backward(leave) {
		asking, cancel := context.WithTimeout(ctx, askLimit)
		err := s.Expel(asking, n, stay)
		cancel()
		if err == nil {
			return n, nil
		}
		why = cmp.Or(why, err)
	}
	return nil, why
}

// cannotLeave explains why nodes are still there that were to leave.
func (s *supervisor) cannotLeave(left []*local.Node, err error) error {
	switch {
	case errors.Is(err, rpctypes.ErrUserEmpty):
		return fmt.Errorf("cannot remove %s from the cluster %s", names(left), s.whileOff())
	case !errors.Is(err, rpctypes.ErrUnhealthy):
		return fmt.Errorf("cannot remove %s from the cluster: %w", names(left), err)
	}
	return fmt.Errorf("cannot remove %s from the cluster: too few of the remaining members are healthy to form a quorum%s. Repair them, "+
		"or keep all members with --nodes %d", names(left), s.ended(), len(s.Nodes()))
}

// minorityRuns tells whether nodes are to leave that do not run, so that those that stay are no majority.
func (s *supervisor) minorityRuns() bool {
	nodes, running := s.Nodes(), 0
	for _, n := range nodes {
		if n.Runs() {
			running++
		}
	}
	_, leave := s.parted()
	return len(leave) > 0 && running <= len(nodes)/2
}

// minority explains why the nodes that stay cannot let the others go.
func (s *supervisor) minority() error {
	stay, leave := s.parted()
	return fmt.Errorf("cannot remove %s from the cluster: a majority of its %d members must be running%s. If their data is lost, "+
		"you can bootstrap a new cluster from the data of %s: quorumctl recover %s --plan",
		names(leave), len(s.Nodes()), s.ended(), stay[0].Name, shellword.Quote(stay[0].Data))
}

// ended lists the nodes that do not run.
func (s *supervisor) ended() string {
	var text strings.Builder
	for _, n := range s.Nodes() {
		if exit, ended := n.Exit(); ended {
			fmt.Fprintf(&text, "; %s exited (%s), see %s", n.Name, exit.Reason, n.Log)
		}
	}
	return text.String()
}

// grow starts the nodes that are missing. They join the others.
func (s *supervisor) grow(stop context.Context) error {
	var missing []localNode
	for len(s.Nodes())+len(missing) < s.count {
		m := s.layout.next(s.Dir(), free)
		s.layout.add(m)
		missing = append(missing, m)
	}
	if len(missing) == 0 {
		return s.awaitVotes(stop)
	}
	if err := s.mayJoin(stop); err != nil {
		return err
	}
	if err := s.layout.save(s.Dir()); err != nil {
		return err
	}
	var added []*local.Node
	for _, m := range missing {
		n, err := s.Add(m.config(s.settings(len(s.Nodes()))))
		if err != nil {
			return fmt.Errorf("write to --data-dir: %w", err)
		}
		added = append(added, n)
	}
	fmt.Fprintf(s.out, "adding %s\n", names(added))
	for _, n := range added {
		if err := n.Start(); err != nil {
			return err
		}
	}
	if err := s.awaitHealth(stop, added, len(s.Nodes())-len(added)); err != nil {
		return err
	}
	return s.awaitVotes(stop)
}

// mayJoin returns an error if nodes cannot join by themselves.
func (s *supervisor) mayJoin(stop context.Context) error {
	asking, cancel := context.WithTimeout(stop, askLimit)
	defer cancel()
	users, err := s.HasUsers(asking)
	if err == nil && users {
		err = fmt.Errorf("cannot add members %s", s.whileOff())
	}
	return err
}

// whileOff says how to change the nodes of a cluster that has users.
func (s *supervisor) whileOff() string {
	return fmt.Sprintf("while authentication is enabled: start the cluster with --nodes %d and run `quorumctl --user root auth "+
		"disable`, then repeat this command and run `quorumctl auth enable`", len(s.Nodes()))
}

// awaitVotes waits until all nodes vote, if nodes have come. One more than an odd number would be of no use, and goes on learning.
func (s *supervisor) awaitVotes(stop context.Context) error {
	if !s.layout.Changed || len(s.Nodes())%2 == 0 {
		return nil
	}
	limit, cancel := context.WithTimeout(stop, voteLimit)
	defer cancel()
	for said := false; limit.Err() == nil; pause(limit, retryPause) {
		learners, complete := s.Learners(limit)
		if complete && len(learners) == 0 {
			return nil
		}
		if !said && len(learners) > 0 {
			said = true
			fmt.Fprintf(s.out, "waiting for the promotion of %s\n", names(learners))
		}
	}
	if !errors.Is(stop.Err(), context.Canceled) {
		fmt.Fprintln(s.out, "not all members are known to vote yet, so the cluster may tolerate fewer failures; see `quorumctl status`")
	}
	return nil
}

// wasRemoved tells whether the others say that a node is no member any more.
func (s *supervisor) wasRemoved(ctx context.Context, n *local.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(s.Nodes()), func(other *local.Node) bool { return other == n || !other.Runs() })
	if len(others) == 0 {
		return false
	}
	ids, err := s.Members(ctx, others...)
	return err == nil && ids[n] == 0
}

// forget leaves out a node that was removed from the cluster, from now on and at later starts.
func (s *supervisor) forget(n *local.Node) error {
	s.layout.remove(n.Name)
	if err := s.layout.save(s.Dir()); err != nil {
		return err
	}
	fmt.Fprintf(s.out, "%s was removed from the cluster; %s is no longer needed\n", n.Name, n.Data)
	if err := s.Drop(n); err != nil {
		return fmt.Errorf("write to --data-dir: %w", err)
	}
	return writeEnvFile(s.Cluster, s.token)
}

// farewell says which nodes start only to leave.
func farewell(leaving []*local.Node) string {
	if len(leaving) == 0 {
		return ""
	}
	return fmt.Sprintf(", and %s, which will be removed", names(leaving))
}

// pause waits for a moment, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
