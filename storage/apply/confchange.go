package apply

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/invariant"
)

// A change of members is an entry of its own, because raft has to hear of it: one ConfChange, with the command that asked for it as
// context. Behind it comes the settling entry, a ConfChange of node 0. Only then the command is answered.

// ErrMalformedChange means that a membership entry is none that this software has proposed.
var ErrMalformedChange = errors.New("malformed membership entry")

// ConfChanged is what became of a membership entry.
type ConfChanged struct {
	Index uint64
	// Change is what raft has to hear of, once it has heard of all before it.
	Change *raftpb.ConfChange
	// Conf is raft's configuration after it. It must not be changed.
	Conf *raftpb.ConfState
	// Misfit says what the state had against the change, which was carried out all the same: its leader should not have proposed it.
	Misfit error
}

// ConfChange returns raft's form of a command, nil if its request is not that of a [Change].
func ConfChange(cmd Command) *raftpb.ConfChange {
	c, ok := DecodeChange(cmd.Request)
	if !ok {
		return nil
	}
	return &raftpb.ConfChange{Type: c.Kind.raft().Enum(), NodeId: new(c.Member), Context: EncodeBatch([]Command{cmd})}
}

// SettlingChange returns what follows each change. It changes nothing.
func SettlingChange() *raftpb.ConfChange {
	return &raftpb.ConfChange{Type: raftpb.ConfChangeUpdateNode.Enum(), NodeId: new(uint64(0))}
}

func (k ChangeKind) raft() raftpb.ConfChangeType {
	switch k {
	case PromoteMember:
		return raftpb.ConfChangeAddNode
	case RemoveMember:
		return raftpb.ConfChangeRemoveNode
	}
	return raftpb.ConfChangeAddLearnerNode
}

// decodeConfChange returns the command in a membership entry and what it asks for, nil for a settling entry.
func decodeConfChange(data []byte) (*raftpb.ConfChange, Command, *Change, error) {
	cc := &raftpb.ConfChange{}
	if err := proto.Unmarshal(data, cc); err != nil {
		return nil, Command{}, nil, fmt.Errorf("%w: %w", ErrMalformedChange, err)
	}
	if cc.GetNodeId() == 0 {
		return cc, Command{}, nil, nil
	}
	cmds, err := DecodeBatch(cc.GetContext())
	if err != nil || len(cmds) != 1 {
		return nil, Command{}, nil, fmt.Errorf("%d commands, %w: %w", len(cmds), err, ErrMalformedChange)
	}
	c, ok := DecodeChange(cmds[0].Request)
	if !ok || c.Member != cc.GetNodeId() || c.Kind.raft() != cc.GetType() {
		return nil, Command{}, nil, fmt.Errorf("%s of member %x: %w", cc.GetType(), cc.GetNodeId(), ErrMalformedChange)
	}
	return cc, cmds[0], c, nil
}

// ChangeIn returns the change in a membership entry, nil if it has none.
func ChangeIn(data []byte) *Change {
	_, _, c, _ := decodeConfChange(data) // an error means that it has none
	return c
}

func (m *Machine) applyConfChange(e *raftpb.Entry, self RequestID, results []Result) ([]Result, error) {
	if e.GetType() != raftpb.EntryConfChange || m.roster.get().Level == 0 {
		return nil, ErrConfChange
	}
	cc, cmd, c, err := decodeConfChange(e.GetData())
	if err == nil && c != nil && c.by != nil && m.roster.get().Level < levelUsers {
		err = ErrMalformedChange // to earlier builds, too
	}
	if err != nil {
		return nil, err
	}
	done := ConfChanged{Index: e.GetIndex(), Change: cc}
	if c == nil {
		results = m.settle(self, results)
	} else {
		done.Misfit = m.change(&cmd, c, e)
		if !m.carryOut(c, e.GetIndex()) {
			done.Change = SettlingChange()
		}
	}
	done.Conf = m.conf.get()
	m.confChanged = append(m.confChanged, done)
	return results, nil
}

// change begins a change, and returns what the state has against it.
func (m *Machine) change(cmd *Command, c *Change, e *raftpb.Entry) error {
	misfit := m.misfit(cmd, c, e.GetTerm())
	code, ok := outcomeOf(misfit)
	invariant.Check(ok, "%v is no outcome", misfit)
	m.history.command(cmd.ID)
	m.history.outcome(code, m.kv.Revision())
	m.work.ended(KindMember, misfit)
	m.checks.stirred = true
	next := *m.roster.get()
	next.Change, next.Settled, next.Asked = e.GetIndex(), false, cmd.ID
	m.roster.set(&next)
	return misfit
}

func (m *Machine) misfit(cmd *Command, c *Change, term uint64) error {
	w := m.window(cmd.ID.Member)
	switch {
	case w == nil:
		return ErrNotMember
	case !w.admit(cmd.ID.Epoch, cmd.ID.Counter):
		return ErrDuplicate
	case cmd.Term != 0 && cmd.Term != term:
		return ErrStaleTerm
	case !m.roster.get().Settled:
		return ErrUnsettled
	}
	return admits(m.members.get(), m.roster.get(), m.auth.get().State, c)
}

// settle ends the change under way and answers who asked for it.
func (m *Machine) settle(self RequestID, results []Result) []Result {
	r := m.roster.get()
	if r.Settled {
		return results // a duplicate, which a leader change can cause
	}
	m.history.settled(r.Change)
	m.checks.stirred = true
	next := *r
	next.Settled = true
	m.roster.set(&next)
	if r.Asked.Member == self.Member && r.Asked.Epoch == self.Epoch {
		results = append(results, Result{ID: r.Asked, Response: Response{Revision: m.kv.Revision()}})
	}
	return results
}
