package raftnode_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/datadriven"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

var (
	changeKinds = map[string]apply.ChangeKind{
		"add-member": apply.AddMember, "promote": apply.PromoteMember, "demote": apply.DemoteMember, "remove-member": apply.RemoveMember,
	}
	aims = map[string]apply.Aim{"voter": apply.AimVoter, "spare": apply.AimSpare, "learner": apply.AimLearner}
)

// members runs the commands about members.
func (s *script) members(t *testing.T, d *datadriven.TestData) {
	switch d.Cmd {
	case "join":
		s.c.join(d.HasArg("open"))
	case "call":
		from, to := s.c.node(uint64(number(t, d, "from", 0))), s.c.node(uint64(number(t, d, "to", 0)))
		from.call(to)
	case "update-member":
		n, id := s.up(t, d), uint64(atoi(t, d, d.CmdArgs[1].Key))
		n.propose(fmt.Sprintf("%s %d", d.Cmd, id), apply.UpdateRequest(id, []string{peerURL(uint64(number(t, d, "url", int(id))))}))
	case "enable-auth":
		n := s.up(t, d)
		n.propose("add-user root", addUserRequest("root"))
		n.propose("grant-role root", encode(&pb.InternalRaftRequest{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}}))
		n.propose("enable-auth", encode(&pb.InternalRaftRequest{AuthEnable: &pb.AuthEnableRequest{}}))
	case "hearing":
		for _, n := range s.nodes(t, d) {
			n.hearing()
		}
	case "earlier":
		s.up(t, d).earlier = number(t, d, "level", 0)
	case "add-user":
		n, name := s.up(t, d), d.CmdArgs[1].Key
		n.propose("add-user "+name, addUserRequest(name))
	case "members":
		for _, n := range s.nodes(t, d) {
			n.members()
		}
	default:
		n, id := s.up(t, d), uint64(atoi(t, d, d.CmdArgs[1].Key))
		change := &apply.Change{Kind: changeKinds[d.Cmd], Member: id}
		if d.HasArg("aim") {
			var aim string
			d.ScanArgs(t, "aim", &aim)
			change.Aim = aims[aim]
		}
		if change.Kind == apply.AddMember {
			change.PeerURLs = []string{peerURL(uint64(number(t, d, "url", int(id))))}
		}
		n.propose(fmt.Sprintf("%s %d", d.Cmd, id), change.Request())
	}
}

func peerURL(id uint64) string { return fmt.Sprintf("http://10.0.0.%d:2380", id) }

// join starts one more node, which finds the others by the first members.
func (c *cluster) join(open bool) {
	id := uint64(len(c.nodes) + 1)
	n := &node{c: c, id: id, boot: rand.New(rand.NewPCG(1, id)), held: map[string]bool{}, joins: true, earlier: -1}
	n.fs = memfs.New(id, n.mapRoot())
	c.nodes = append(c.nodes, n)
	if open {
		n.open()
	}
}

// call opens a stream to another node, as the transport of a node does that is not connected.
func (n *node) call(to *node) {
	to.guard(func() {
		to.raft.Admit(n.id, n.hello(), func(err error) {
			var refusal peerpb.Refusal
			if errors.As(err, &refusal) {
				n.posted = append(n.posted, func() { n.raft.Disowned(to.id, err) })
			}
		})
	})
}

func (n *node) hearing() {
	s := n.raft.Status()
	text := fmt.Sprintf("%d voters", s.Voters)
	if s.Hearing != nil {
		voters := apply.Voters(n.voters())
		keepsUp := func(id uint64) bool { _, lags := s.Hearing.Lagging[id]; return !lags }
		text += fmt.Sprintf(", %d of them may fail", voters.Count(keepsUp)-voters.Quorum())
		for _, m := range s.Hearing.Silent {
			text += fmt.Sprintf("; n%d silent for %v", m.Member, m.For)
			if m.Longer {
				text += " or longer"
			}
		}
	}
	if s.Unsettled > 0 {
		text += fmt.Sprintf("; change not settled for %v", s.Unsettled)
	}
	if s.WaitsFor != "" {
		text += ", waits for " + s.WaitsFor
	}
	n.say("%s", text)
}

func (n *node) hello() peerpb.Hello {
	h := n.raft.Hello()
	if n.earlier >= 0 {
		h.Level = n.earlier
	}
	return h
}

func (n *node) members() {
	if n.view == nil {
		n.say("knows no members")
		return
	}
	r := n.view.Roster
	text := fmt.Sprintf("level %d, settled %t:", r.Level, r.Settled)
	if users := n.view.Auth.Users(); len(users) > 0 {
		text += fmt.Sprintf(" users %q;", users)
	}
	for _, m := range n.view.Members {
		seat, _ := r.Seat(m.ID)
		role, claimed := "votes", ""
		if m.Learner {
			role = "learns"
		}
		if seat.Incarnation == [16]byte{} {
			claimed = ", unclaimed"
		}
		text += fmt.Sprintf(" n%d %s%s;", m.ID, role, claimed)
	}
	var voters, learners []uint64
	for _, m := range n.view.Members {
		if m.Learner {
			learners = append(learners, m.ID)
		} else {
			voters = append(voters, m.ID)
		}
	}
	if _, v, l := n.raft.Configuration(); !slices.Equal(v, voters) || !slices.Equal(l, learners) {
		n.c.t.Errorf("node %d: raft counts with %d and %d, the state has %d and %d", n.id, v, l, voters, learners)
	}
	if len(r.Removed) > 0 {
		text += fmt.Sprintf(" removed %d", r.Removed)
	}
	n.say("%s", text)
}
