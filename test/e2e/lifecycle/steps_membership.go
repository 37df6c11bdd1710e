package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// The steps of docs/membership.md.

// grow adds two members.
var grow = kind{
	name:     "grow",
	mistakes: []mistake{twice, interrupted},
	weight: func(m *model) int {
		return weightIf(!m.onEtcd, map[int]int{1: 12, 3: 1}[len(m.members)])
	},
	plan: func(m *model, c *choices) func(*run) {
		names, how := pickSome(c, 2, m.spare()), planJoin(c)
		c.describe("%v %s", names, how)
		for _, name := range names {
			m.add(name)
		}
		return func(r *run) {
			for _, name := range names {
				r.join(r.machine(name), how)
			}
		}
	},
}

// joining says how a new member enters the cluster.
type joining struct {
	// etcdStyle is "member add" and --initial-cluster-state existing. The alternative is --join.
	etcdStyle bool
	mistake   mistake
	// crashAfter is the number of log lines after which an interrupted member is killed.
	crashAfter int
}

func planJoin(c *choices) joining {
	return joining{etcdStyle: c.oneIn(2), mistake: c.mistake, crashAfter: 1 + c.IntN(6)}
}

func (j joining) String() string {
	if j.etcdStyle {
		return "with member add"
	}
	return "with --join"
}

func (r *run) join(m *machine, how joining) {
	b := bootstrap{join: true}
	if how.etcdStyle {
		b = bootstrap{initialCluster: append(r.members(), m), state: "existing"}
	}
	r.provision(m, b)
	if how.etcdStyle || r.model.auth { // with authentication, only root may add a member
		r.perform(r.memberAdd(m), how.mistake)
	}
	r.startNewMember(m, how)
}

func (r *run) memberAdd(m *machine, flags ...string) command {
	return r.online(append([]string{"member", "add", m.name, "--peer-urls=" + m.peerURL()}, flags...)...).orAlready("Peer URLs already exists")
}

func (r *run) memberRemove(id string) command {
	return r.online("member", "remove", id).orAlready("member not found")
}

// startNewMember starts a member on an empty disk. The mistakes are a crash during its first start, and a second process.
func (r *run) startNewMember(m *machine, how joining) {
	if how.mistake == interrupted {
		r.interruptStart(m, how.crashAfter, time.Second)
	}
	r.start(m)
	if how.mistake == twice {
		if second := cluster.Run(r.t, m.server, r.flags(m), timeout); second.Code != 1 {
			r.failf(Procedure, "a second process for %s exited with code %d, want 1:\n%s", m, second.Code, second.Stderr)
		}
	}
}

// shrink removes two members. The first one may be dead.
var shrink = kind{
	name:     "shrink",
	mistakes: []mistake{twice, interrupted, wrongDirectory},
	weight:   func(m *model) int { return map[int]int{3: 1, 5: 10}[len(m.members)] },
	plan: func(m *model, c *choices) func(*run) {
		names, dead, delay := pickSome(c, 2, m.members), c.oneIn(2), c.delay()
		c.describe("%v", names)
		if dead {
			c.describe(", of which %s is dead", names[0])
		}
		for _, name := range names {
			m.remove(name)
		}
		return func(r *run) {
			first, second := r.machine(names[0]), r.machine(names[1])
			if dead {
				r.removeDead(first)
			} else {
				r.removeLive(first, noMistake, 0)
			}
			r.removeLive(second, c.mistake, delay)
			if c.mistake == wrongDirectory {
				r.checkStaysOutside(first, "was removed and is started on its old directory")
			}
		}
	},
}

// removeLive removes a running member, which must then exit. The interruption is a crash of a remaining member during the change.
func (r *run) removeLive(m *machine, mistake mistake, delay time.Duration) {
	id := r.memberID(m)
	m.mustRun = false
	m.inService.Store(false)
	if mistake == interrupted {
		other := r.members()[0]
		removal := cluster.Background(r.t, r.operator.quorumctl, r.memberRemove(id).args)
		time.Sleep(delay) // the delay is the injected fault
		r.crash(other)
		r.start(other)
		removal.AwaitExit(timeout)
		r.retry(r.memberRemove(id), true)
	} else {
		r.perform(r.memberRemove(id), mistake)
	}
	r.eventually(Procedure, "the removed member "+m.name+" exits", func(context.Context) error {
		if m.process.Running() {
			return errors.New("it still runs")
		}
		return nil
	})
	if code, _ := m.process.AwaitExit(timeout); code != 0 {
		r.failf(Procedure, "the removed member %s exited with code %d, want 0", m, code)
	}
	r.checkLog(m)
}

// removeDead kills a member, and removes it with "member remove --dead".
func (r *run) removeDead(m *machine) {
	id := r.status(m).Header.MemberId
	r.crash(m)
	m.inService.Store(false)
	r.eventually(Procedure, "member remove --dead removes "+m.name, func(context.Context) error {
		var dead struct {
			Token  string
			Silent []struct{ Name string }
		}
		r.decode(r.ctl("member", "remove", "--dead", "-w", "json"), &dead)
		// On a busy machine, the leader may also miss a live member for a moment.
		if len(dead.Silent) == 1 && dead.Silent[0].Name == m.name {
			r.try(r.online("member", "remove", "--dead", "--confirm", dead.Token))
		}
		var list struct{ Members []struct{ ID uint64 } }
		r.decode(r.ctl("member", "list", "-w", "json"), &list)
		for _, member := range list.Members {
			if member.ID == id {
				return fmt.Errorf("it is still a member, and the silent members are %v", dead.Silent)
			}
		}
		return nil
	})
}

// replaceMember replaces a failed machine by one with the same addresses, or with other addresses.
var replaceMember = kind{
	name:     "replace-member",
	mistakes: []mistake{twice, interrupted},
	weight:   func(m *model) int { return weightIf(len(m.members) >= 3, 3) },
	plan: func(m *model, c *choices) func(*run) {
		name, how := pick(c, m.members...), planJoin(c)
		if len(m.spare()) == 0 || c.oneIn(2) {
			c.describe("%s with --replace", name)
			return func(r *run) {
				failed := r.machine(name)
				id := r.memberID(failed)
				r.crash(failed)
				r.replaceInPlace(failed, id, how)
			}
		}
		successor := pick(c, m.spare()...)
		c.describe("%s by %s %s", name, successor, how)
		m.add(successor)
		m.remove(name)
		return func(r *run) {
			failed := r.machine(name)
			id := r.memberID(failed)
			r.crash(failed)
			failed.inService.Store(false)
			if how.etcdStyle { // etcd's order: it refuses to add a member while another one is down
				r.perform(r.memberRemove(id), c.mistake)
				r.join(r.machine(successor), how)
			} else {
				r.join(r.machine(successor), how)
				r.perform(r.memberRemove(id), c.mistake)
			}
		}
	},
}

// replaceInPlace starts a stopped member once on an empty disk, with --join and --replace added to its usual flags.
func (r *run) replaceInPlace(m *machine, oldID string, how joining) {
	r.wipe(m)
	usual := m.bootstrap
	m.bootstrap.join, m.bootstrap.replace = true, true
	if r.model.auth { // only root may change the members
		r.perform(r.memberRemove(oldID), how.mistake)
		r.perform(r.memberAdd(m), how.mistake)
	}
	r.startNewMember(m, how)
	m.bootstrap = usual
}
