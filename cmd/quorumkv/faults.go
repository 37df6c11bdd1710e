package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/local"
	"github.com/quorumkv/quorumkv/internal/local/control"
)

// playground carries out the commands that break and heal the cluster. Only the supervisor's goroutine uses it.
type playground struct {
	*local.Cluster
	token string // admits cuts; empty if drills are disabled

	killed map[*local.Node]bool // by a command, and not started since
	sides  map[*local.Node]int  // of the nodes that are cut off; each cut adds a side
	cutEnd time.Time            // when the members drop their rules
}

// A command is one request while it is carried out.
type command struct {
	*playground
	control.Request
	out io.Writer
}

// carryOut also writes the command's output to log.
func (p *playground) carryOut(ctx context.Context, request control.Request, log io.Writer) control.Response {
	if time.Now().After(p.cutEnd) {
		p.sides = nil
	}
	var output strings.Builder
	err := command{p, request, &output}.run(ctx)
	if output.Len() > 0 {
		fmt.Fprintf(log, "\n%s", output.String())
	}
	if err != nil {
		return control.Response{Output: output.String(), Error: err.Error()}
	}
	return control.Response{Output: output.String()}
}

func (c command) run(ctx context.Context) error {
	act, known := map[string]func(context.Context, []*local.Node) error{
		killAction: c.kill, startAction: c.start, pauseAction: c.pause, cutAction: c.cut, healAction: c.heal,
	}[c.Action]
	if !known {
		return fmt.Errorf("the running launcher does not know the command %q: restart it", c.Action)
	}
	nodes, err := c.resolve(ctx)
	if err != nil {
		return err
	}
	if err := act(ctx, nodes); err != nil {
		return err
	}
	c.reportCondition(ctx)
	return nil
}

// resolve checks all names before anything is changed. The result is in the cluster's order.
func (c command) resolve(ctx context.Context) ([]*local.Node, error) {
	all, chosen := c.Nodes(), map[*local.Node]bool{}
	for _, name := range c.Names {
		if i := slices.IndexFunc(all, func(n *local.Node) bool { return n.Name == name }); i >= 0 {
			chosen[all[i]] = true
		} else if name != leaderName {
			return nil, fmt.Errorf("the cluster has no member %q\nthe members are %s; you can also write %s", name, names(all), leaderName)
		}
	}
	if slices.Contains(c.Names, leaderName) {
		leader := c.findLeader(ctx)
		if leader == nil {
			return nil, fmt.Errorf("the cluster has no leader that serves requests\nname a member: %s", strings.Join(nameList(all), ", "))
		}
		chosen[leader] = true
	}
	return c.Select(func(n *local.Node) bool { return chosen[n] }), nil
}

func (p *playground) findLeader(ctx context.Context) (leader *local.Node) {
	p.Await(ctx, electionLimit, func(c local.Condition) bool {
		if leader = c.Leader; c.Secret {
			leader = p.Leader(ctx)
		}
		return leader != nil || c.Availability == judge.QuorumLost
	})
	return leader
}

// refuseForeign returns an error if a process that the launcher has not started serves in the place of one of the nodes.
func (c command) refuseForeign(ctx context.Context, nodes []*local.Node) error {
	foreign := c.Responding(ctx, time.Second, slices.DeleteFunc(slices.Clone(nodes), (*local.Node).Runs)...)
	if len(foreign) == 0 {
		return nil
	}
	return fmt.Errorf("%s runs outside the launcher\nstop it where you started it, and then run: %s",
		foreign[0].Name, commandLine(c.Request, startAction+" "+foreign[0].Name))
}

func (c command) kill(ctx context.Context, nodes []*local.Node) error {
	if err := c.refuseForeign(ctx, nodes); err != nil {
		return err
	}
	for _, n := range nodes {
		c.killed[n] = true
		if err := n.Kill(); errors.Is(err, local.ErrNotRunning) {
			fmt.Fprintf(c.out, "%s was not running.\n", n.Name)
		} else if err != nil {
			return err
		} else {
			fmt.Fprintf(c.out, "Killed %s.\n", n.Name)
		}
	}
	return nil
}

func (c command) start(ctx context.Context, nodes []*local.Node) error {
	if err := c.refuseForeign(ctx, nodes); err != nil {
		return err
	}
	var started []*local.Node
	for _, n := range nodes {
		if n.Runs() {
			fmt.Fprintf(c.out, "%s is already running.\n", n.Name)
			continue
		}
		if err := local.AwaitPorts([]local.NodeConfig{{Name: n.Name, ClientPort: n.ClientPort, PeerPort: n.PeerPort}}); err != nil {
			return err
		}
		if err := n.Start(); err != nil {
			return err
		}
		started = append(started, n)
	}
	for _, n := range started {
		if err := c.awaitResponse(ctx, n); err != nil {
			return err
		}
		delete(c.killed, n)
		fmt.Fprintf(c.out, "Started %s.\n", n.Name)
	}
	if len(c.sides) == 0 {
		return nil
	}
	return c.Partition(ctx, c.token, c.sides, max(fault.MinTTL, time.Until(c.cutEnd)), started...) // rules end with their process
}

func (c command) awaitResponse(ctx context.Context, n *local.Node) error {
	for ctx.Err() == nil && len(c.Responding(ctx, time.Second, n)) == 0 {
		if exit, ended := n.Exit(); ended {
			return &local.EndedError{Exit: exit}
		}
		pause(ctx, retryPause/4)
	}
	return ctx.Err()
}

func (c command) pause(ctx context.Context, nodes []*local.Node) error {
	if err := c.refuseForeign(ctx, nodes); err != nil {
		return err
	}
	if i := slices.IndexFunc(nodes, func(n *local.Node) bool { return !n.Runs() }); i >= 0 {
		return fmt.Errorf("%s is not running\nstart it with: %s", nodes[i].Name, commandLine(c.Request, startAction+" "+nodes[i].Name))
	}
	for _, n := range nodes {
		if err := n.Pause(); err != nil {
			return err
		}
	}
	fmt.Fprintf(c.out, "Paused %s.\n", names(nodes))
	return nil
}

func (c command) cut(ctx context.Context, nodes []*local.Node) error {
	others := c.Select(func(n *local.Node) bool { return !slices.Contains(nodes, n) })
	switch {
	case c.token == "":
		return errors.New("cut needs drills: start the cluster without --enable-drills=false")
	case len(others) == 0:
		return errors.New("cut needs a member on the other side: name fewer members")
	}
	sides, side := map[*local.Node]int{}, 1
	maps.Copy(sides, c.sides)
	for _, taken := range sides {
		side = max(side, taken+1)
	}
	for _, n := range nodes {
		sides[n] = side
	}
	err := c.Partition(ctx, c.token, sides, fault.MaxTTL, c.reachable(ctx)...)
	if needsLogin(err) { // no member has taken the rules
		return fmt.Errorf("%w\n%s", err, loginHint)
	}
	c.sides, c.cutEnd = sides, time.Now().Add(fault.MaxTTL)
	if err != nil {
		return fmt.Errorf("%w\nrepeat the command, or undo it: %s", err, commandLine(c.Request, healAction))
	}
	fmt.Fprintf(c.out, "Cut off %s from %s.\n", names(nodes), names(others))
	return nil
}

// reachable returns the nodes that can take rules. A link is cut as long as one of its ends has them.
func (p *playground) reachable(ctx context.Context) []*local.Node {
	return p.Responding(ctx, askLimit, p.Select(func(n *local.Node) bool { return !n.Paused() })...)
}

func (c command) heal(ctx context.Context, _ []*local.Node) error {
	paused := c.Select((*local.Node).Paused)
	for _, n := range paused {
		if err := n.Continue(); err != nil {
			return err
		}
	}
	if len(paused) > 0 {
		fmt.Fprintf(c.out, "Resumed %s.\n", names(paused))
	}
	if len(c.sides) > 0 {
		if err := c.Partition(ctx, c.token, nil, 0, c.reachable(ctx)...); needsLogin(err) {
			return fmt.Errorf("%w\n%s; restart the cluster to end its cuts", err, loginHint)
		} else if err != nil {
			return err
		}
		fmt.Fprintf(c.out, "Reconnected %s.\n", names(c.Select(c.isCutOff)))
	} else if len(paused) == 0 {
		fmt.Fprintln(c.out, "No member is paused or cut off.")
	}
	c.sides = nil
	return nil
}

func (p *playground) isCutOff(n *local.Node) bool { return p.sides[n] != 0 }

const loginHint = "with authentication, cuts need a cluster with --tls, whose launcher has the certificate of root"

// needsLogin compares texts, because the errors of fault rules keep only the member's message.
func needsLogin(err error) bool {
	return err != nil && strings.Contains(err.Error(), rpctypes.ErrUserEmpty.Error())
}
