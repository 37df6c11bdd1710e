package raftbehaviour

import (
	"errors"
	"io"
	"log"
	"slices"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/raftnode/internal/raftmsg"
)

// patient is many election timeouts, in ticks.
const patient = 20 * electionTicks

const electionTicks = 10

// cluster is some members that have only raft, with the settings of startRaft, and a disk.
type cluster struct {
	t     *testing.T
	nodes []*node // that of member 1 first
	lost  func(m *raftpb.Message) bool
}

func newCluster(t *testing.T, nodes int, conf *raftpb.ConfState) *cluster {
	t.Helper()
	c := &cluster{t: t}
	for i := range nodes {
		n := &node{t: t, id: uint64(i + 1), disk: raft.NewMemoryStorage(), kept: state{1, conf}}
		begin := &raftpb.SnapshotMetadata{Index: new(uint64(1)), Term: new(uint64(1))}
		if err := n.disk.ApplySnapshot(&raftpb.Snapshot{Metadata: begin}); err != nil {
			t.Fatal(err)
		}
		n.start(0)
		c.nodes = append(c.nodes, n)
	}
	return c
}

func (c *cluster) node(id uint64) *node { return c.nodes[id-1] }

// run lets members talk until they have nothing more to say. All others are unreachable.
func (c *cluster) run(ids ...uint64) {
	c.t.Helper()
	for quiet := false; !quiet; {
		quiet = true
		for _, id := range ids {
			for _, m := range c.node(id).turn() {
				if slices.Contains(ids, m.GetTo()) && (c.lost == nil || !c.lost(m)) {
					quiet = false
					c.node(m.GetTo()).step(m)
				}
			}
		}
	}
}

// pass lets time pass for some members.
func (c *cluster) pass(ticks int, ids ...uint64) {
	c.t.Helper()
	for range ticks {
		for _, id := range ids {
			c.node(id).Tick()
		}
		c.run(ids...)
	}
}

// campaign makes a member stand for election among some.
func (c *cluster) campaign(id uint64, among ...uint64) {
	c.t.Helper()
	if err := c.node(id).Campaign(); err != nil {
		c.t.Fatal(err)
	}
	c.run(among...)
}

// elect makes a member the leader, with the votes of some.
func (c *cluster) elect(id uint64, among ...uint64) *node {
	c.t.Helper()
	if c.campaign(id, among...); c.leader(id) == 0 {
		c.t.Fatalf("members %v do not elect member %d", among, id)
	}
	return c.node(id)
}

// leader returns who leads of some, 0 for none.
func (c *cluster) leader(ids ...uint64) uint64 {
	for _, id := range ids {
		if c.node(id).BasicStatus().RaftState == raft.StateLeader {
			return id
		}
	}
	return 0
}

// change lets the leader, member 1, make a change, and returns its index.
func (c *cluster) change(change raftpb.ConfChangeI, among ...uint64) uint64 {
	c.t.Helper()
	c.node(1).propose(change)
	c.run(among...)
	return c.node(1).last().GetIndex()
}

// keep brings to the disk what some members have applied.
func (c *cluster) keep(ids ...uint64) {
	for _, id := range ids {
		c.node(id).kept = c.node(id).applied
	}
}

// restart cuts the power of all.
func (c *cluster) restart() {
	c.t.Helper()
	for _, n := range c.nodes {
		n.start(0)
	}
}

// expectStuck expects that some members never elect anybody, and that the one with the longest log does not stand.
func (c *cluster) expectStuck(longest uint64, ids ...uint64) {
	c.t.Helper()
	for _, id := range ids {
		if id != longest && c.node(id).last().GetIndex() >= c.node(longest).last().GetIndex() {
			c.t.Fatalf("the log of member %d is as long as that of member %d", id, longest)
		}
	}
	for range patient {
		if c.pass(1, ids...); c.leader(ids...) != 0 {
			c.t.Fatalf("member %d is elected", c.leader(ids...))
		}
		if role := c.node(longest).BasicStatus().RaftState; role != raft.StateFollower {
			c.t.Fatalf("member %d is %v", longest, role)
		}
	}
}

// node is one member. Entries, term and vote are durable at once. What was applied is durable after cluster.keep, and so is the commit
// index: it is a hint that may get lost.
type node struct {
	*raft.RawNode
	t             *testing.T
	id            uint64
	disk          *raft.MemoryStorage
	applied, kept state
	busy          bool              // the batches wait
	batches       []*raftpb.Message // to be applied
	reads         []raft.ReadState
}

type state struct {
	index uint64
	conf  *raftpb.ConfState
}

// storage is a disk with the members as they are in the state.
type storage struct {
	*raft.MemoryStorage
	conf *raftpb.ConfState
}

func (s storage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hard, _, err := s.MemoryStorage.InitialState()
	return hard, s.conf, err
}

// start starts a member, perhaps anew. It knows that the log is committed up to commit, or as far as its state goes.
func (n *node) start(commit uint64) {
	n.t.Helper()
	hard, _, err := n.disk.InitialState()
	if err != nil {
		n.t.Fatal(err)
	}
	if err := n.disk.SetHardState(&raftpb.HardState{
		Term: new(max(1, hard.GetTerm())), Vote: new(hard.GetVote()), Commit: new(max(commit, n.kept.index)),
	}); err != nil {
		n.t.Fatal(err)
	}
	n.applied, n.busy, n.batches = n.kept, false, nil
	n.RawNode, err = raft.NewRawNode(&raft.Config{
		ID: n.id, Storage: storage{n.disk, n.kept.conf}, Applied: n.kept.index,
		ElectionTick: electionTicks, HeartbeatTick: 1, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 16,
		AsyncStorageWrites: true, CheckQuorum: true, PreVote: true, DisableProposalForwarding: true, StepDownOnRemoval: true,
		Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

// turn does what raft asks for, and returns the messages to others.
func (n *node) turn() (out []*raftpb.Message) {
	n.t.Helper()
	for n.HasReady() || len(n.batches) > 0 && !n.busy {
		rd := n.Ready()
		n.reads = append(n.reads, rd.ReadStates...)
		for _, m := range rd.Messages {
			switch m.GetTo() {
			case raft.LocalAppendThread:
				out = append(out, n.write(m)...)
			case raft.LocalApplyThread:
				n.batches = append(n.batches, m)
			default:
				out = append(out, m)
			}
		}
		if !n.busy {
			n.apply()
		}
	}
	return out
}

// write does the work of lane wal, and returns the messages to others that waited for it.
func (n *node) write(m *raftpb.Message) (out []*raftpb.Message) {
	n.t.Helper()
	err := n.disk.Append(m.GetEntries())
	if err == nil && m.GetTerm() > 0 {
		err = n.disk.SetHardState(&raftpb.HardState{Term: new(m.GetTerm()), Vote: new(m.GetVote())})
	}
	if err != nil {
		n.t.Fatal(err)
	}
	for _, r := range m.GetResponses() {
		if r.GetTo() == n.id {
			n.step(r)
		} else {
			out = append(out, r)
		}
	}
	return out
}

// apply does the work of lane apply.
func (n *node) apply() {
	n.t.Helper()
	batches := n.batches
	n.batches = nil
	for _, m := range batches {
		for _, e := range m.GetEntries() {
			var change interface {
				proto.Message
				raftpb.ConfChangeI
			}
			switch e.GetType() {
			case raftpb.EntryConfChange:
				change = &raftpb.ConfChange{}
			case raftpb.EntryConfChangeV2:
				change = &raftpb.ConfChangeV2{}
			}
			if change != nil {
				if err := proto.Unmarshal(e.GetData(), change); err != nil {
					n.t.Fatal(err)
				}
				n.applied.conf = n.ApplyConfChange(change)
			}
			n.applied.index = e.GetIndex()
		}
		n.step(m.GetResponses()...)
	}
}

// step passes over that raft refuses responses of members that it does not have. A member that has applied its own removal is one of them.
func (n *node) step(messages ...*raftpb.Message) {
	n.t.Helper()
	for _, m := range messages {
		if err := n.Step(m); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) {
			n.t.Fatal(err)
		}
	}
}

func (n *node) propose(change raftpb.ConfChangeI) {
	n.t.Helper()
	if err := n.ProposeConfChange(change); err != nil {
		n.t.Fatal(err)
	}
}

// last is the last entry in the log.
func (n *node) last() *raftpb.Entry {
	n.t.Helper()
	last, _ := n.disk.LastIndex()
	entries, err := n.disk.Entries(last, last+1, 1<<20)
	if err != nil {
		n.t.Fatal(err)
	}
	return entries[0]
}

// expect compares the members as raft knows them.
func (n *node) expect(members string) {
	n.t.Helper()
	if got := n.Status().Config.String(); got != members {
		n.t.Errorf("member %d has %s, want %s", n.id, got, members)
	}
}

// hear does what commitHints.receive does.
func (n *node) hear(from, committed uint64) {
	n.t.Helper()
	term, err := n.disk.Term(committed)
	if err != nil {
		n.t.Fatal(err)
	}
	n.step(raftmsg.Commit(from, n.id, n.BasicStatus().GetTerm(), committed, term))
	if err := n.ForgetLeader(); err != nil {
		n.t.Fatal(err)
	}
}
