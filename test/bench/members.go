package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// Names of figures of members that come and go.
const (
	calmGap      = "gap without a change"
	addGap       = "gap while a member joins"
	removeGap    = "gap when the leader is removed"
	joinTime     = "votes after"
	rateThen     = "puts during the join / before"
	rateAfter    = "puts with four members / before"
	rateFirst    = "puts before"
	starvedJoins = "starved joins"
)

// changingClients write while members change, and joinedClients while a member copies a large store. Those are few, for the new member has a
// machine of its own elsewhere: what matters is how much the others do for it.
const (
	changingClients = 1000
	joinedClients   = 8
	// joinedPace makes 500 puts per second of these clients: less than the machine can do beside the copy.
	joinedPace = 16 * time.Millisecond
	// starvedPace leaves nearly all CPU time to a starved member.
	starvedPace = 250 * time.Millisecond
)

// membersRow: under writes a member is added, started and promoted, and then the leader is removed. The gaps are the longest times between
// two acknowledgements.
func membersRow(t *turn) sample {
	t.s.fill(t.ctx, t.h, t.size.keys)
	w := t.startWriters(t.size.clients(changingClients), 0)
	defer w.stop()
	calm := w.during(t, func() { t.wait(t.size.duration) })
	coming := w.during(t, func() { t.join(func(*cluster.Node) {}) })
	leaving := w.during(t, func() { t.leave(t.s.leader()) })
	return sample{rate: calm.rate, calmGap: calm.gap.Seconds(), addGap: coming.gap.Seconds(), removeGap: leaving.gap.Seconds()}
}

// joinRow: a member comes to a large store, while others write as fast as they can. All share one machine, so what the new member does
// takes processor time from them.
func joinRow(t *turn) sample { return t.joinBeside(0, unrestricted) }

// pacedJoinRow is joinRow beside writes that leave the machine time for others.
func pacedJoinRow(t *turn) sample { return t.joinBeside(joinedPace, unrestricted) }

// idleJoinRow is joinRow with a new member that gives way to all others. It shows the least that a copy slows them on a shared machine, and
// how long it takes then.
//
// If the machine has no idle CPU time, the member falls further and further behind the writers and can never be promoted. After
// size.starvation it therefore gets CPU time, and the join counts as starved.
func idleJoinRow(t *turn) sample {
	starved := 0.0
	s := t.joinBeside(0, func(n *cluster.Node, w *writers) (lift func()) {
		n.RunWhenIdle()
		relieve := sync.OnceFunc(func() {
			if n.RunNormally() != nil { // an unprivileged user can only reduce the load
				w.setPace(starvedPace)
			}
		})
		timer := time.AfterFunc(t.size.starvation, relieve)
		t.h.Cleanup(func() { timer.Stop() })
		return func() {
			if !timer.Stop() {
				starved = 1
			}
			relieve() // the member also needs CPU time to shut down
		}
	})
	s[starvedJoins] = starved
	return s
}

// joinApartRow is joinRow with one processor for the new member and another one for all others, as if it were on a machine of its own.
func joinApartRow(t *turn) sample {
	const others, own = 0, 1
	t.s.fill(t.ctx, t.h, t.size.large)
	here := os.Getpid()
	if err := cluster.RunOn(here, others); err != nil {
		t.h.Fatalf("leave a processor to the new member: %v", err)
	}
	defer func() {
		all := make([]int, runtime.NumCPU())
		for i := range all {
			all[i] = i
		}
		for _, n := range t.s.cluster.Nodes {
			n.RunOn(all...)
		}
		if err := cluster.RunOn(here, all...); err != nil {
			t.h.Fatalf("use all processors again: %v", err)
		}
	}()
	for _, n := range t.s.cluster.Nodes {
		n.RunOn(others)
	}
	return t.joinBeside(0, func(n *cluster.Node, _ *writers) (lift func()) {
		n.RunOn(own)
		return func() {}
	})
}

// restriction limits the CPU time of a new member that has just started. lift is called after the measurement, before the member is removed.
type restriction func(*cluster.Node, *writers) (lift func())

func unrestricted(*cluster.Node, *writers) (lift func()) { return func() {} }

// joinBeside: the new member is there when it votes and answers linearizable reads.
func (t *turn) joinBeside(pace time.Duration, restrict restriction) sample {
	t.s.fill(t.ctx, t.h, t.size.large)
	t.wait(t.size.settle)
	w := t.startWriters(t.size.clients(joinedClients), pace)
	defer w.stop()
	before := w.during(t, func() { t.wait(t.size.duration) })
	var took, cpu time.Duration
	var lift func()
	beside := w.during(t, func() {
		took = t.join(func(n *cluster.Node) { lift = restrict(n, w) })
		cpu = t.s.cluster.Nodes[len(t.s.cluster.Nodes)-1].CPU()
	})
	after := w.during(t, func() { t.wait(t.size.duration) }) // what a fourth member costs without any copying
	lift()
	t.leave(len(t.s.cluster.Nodes) - 1)
	return sample{
		joinTime: took.Seconds(), nodeCPU: cpu.Seconds(), rateFirst: before.rate, rateThen: beside.rate / before.rate, addGap: beside.gap.Seconds(),
		rateAfter: after.rate / before.rate,
	}
}

// join adds a learner, starts it and promotes it as soon as it can be, by the calls that tools for etcd make. It returns how long that took
// from its start.
func (t *turn) join(started func(*cluster.Node)) time.Duration {
	n, promote := t.addLearner()
	begin := time.Now()
	n.Start()
	started(n)
	promote()
	t.awaitRevision(n, 0)
	return time.Since(begin)
}

// addLearner adds a learner without starting it. promote waits until the learner has been promoted.
func (t *turn) addLearner() (n *cluster.Node, promote func()) {
	c := t.s.cluster
	client := c.Client()
	n = c.Add("--initial-cluster-state=existing")
	var all []string
	for _, member := range c.Nodes {
		all = append(all, member.Name+"="+member.PeerURL())
	}
	n.Set("--initial-cluster=" + strings.Join(all, ","))
	t.persist("add "+n.Name, func(ctx context.Context) error {
		_, err := client.MemberAddAsLearner(ctx, []string{n.PeerURL()})
		return unless(err, rpctypes.ErrPeerURLExist)
	})
	id := t.memberID(client, n)
	return n, func() {
		t.persist("promote "+n.Name, func(ctx context.Context) error {
			_, err := client.MemberPromote(ctx, id)
			return unless(err, rpctypes.ErrMemberNotLearner)
		})
	}
}

// leave removes a member through the others, and waits for the end of its process. The last node takes its place among the nodes and
// connections.
func (t *turn) leave(i int) {
	c := t.s.cluster
	n, last := c.Nodes[i], len(c.Nodes)-1
	var others []int
	for other := range c.Nodes {
		if other != i {
			others = append(others, other)
		}
	}
	client := c.Client(others...)
	id := t.memberID(client, n)
	begin := time.Now()
	t.persist("remove "+n.Name, func(ctx context.Context) error {
		_, err := client.MemberRemove(ctx, id)
		return unless(err, rpctypes.ErrMemberNotFound)
	})
	n.AwaitExit(begin, requestTimeout)
	c.Nodes[i] = c.Nodes[last]
	c.Nodes = c.Nodes[:last]
	if i == last {
		return
	}
	for at := i; at < len(t.s.conns); at += len(c.Nodes) {
		t.s.conns[at].Close()
		t.s.conns[at] = t.s.dial(t.s.host, c.Nodes[i]) // other rows may use the system, too
	}
}

// persist makes a call until it succeeds: a learner is not ready at once, and etcd refuses changes in the first five seconds.
func (t *turn) persist(what string, call func(context.Context) error) {
	ctx, cancel := context.WithTimeout(t.ctx, t.size.timeout)
	defer cancel()
	var last error // of the last attempt that the timeout did not interrupt
	for {
		attempt, end := context.WithTimeout(ctx, requestTimeout)
		err := call(attempt)
		end()
		if err == nil {
			return
		}
		if t.ctx.Err() != nil {
			t.h.stop()
		}
		if ctx.Err() != nil {
			t.h.Fatalf("%s of %s: timed out after %v: %v", what, t.s.name, t.size.timeout, cmp.Or(last, err))
		}
		last = err
		pause(ctx, errorPause)
	}
}

// unless passes over an error that says that an earlier attempt was carried out, and not answered.
func unless(err, carriedOut error) error {
	if errors.Is(err, carriedOut) {
		return nil
	}
	return err
}

// memberID finds the member at the node's peer URL.
func (t *turn) memberID(client *clientv3.Client, n *cluster.Node) (id uint64) {
	t.persist("find "+n.Name, func(ctx context.Context) error {
		list, err := client.MemberList(ctx)
		if err != nil {
			return err
		}
		for _, m := range list.Members {
			if slices.Contains(m.PeerURLs, n.PeerURL()) {
				id = m.ID
				return nil
			}
		}
		return fmt.Errorf("no member has %s", n.PeerURL())
	})
	return id
}
