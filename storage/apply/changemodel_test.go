package apply

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
)

// raftsOwn is a configuration that raft's own code changes.
type raftsOwn struct {
	t       *testing.T
	changer confchange.Changer
}

func newRaftsOwn(t *testing.T, conf *raftpb.ConfState) *raftsOwn {
	r := &raftsOwn{t: t, changer: confchange.Changer{Tracker: tracker.MakeProgressTracker(1, 0), LastIndex: 1}}
	r.take(confchange.Restore(r.changer, conf))
	return r
}

func (r *raftsOwn) take(conf tracker.Config, progress tracker.ProgressMap, err error) {
	r.t.Helper()
	if err != nil { // raft itself would panic
		r.t.Fatal(err)
	}
	r.changer.Tracker.Config, r.changer.Tracker.Progress = conf, progress
}

// follow makes a change that the state has made.
func (r *raftsOwn) follow(c *ConfChanged) {
	r.t.Helper()
	r.take(r.changer.Simple(c.Change.AsV2().Changes...))
	if want := r.changer.Tracker.ConfState(); !proto.Equal(c.Conf, want) {
		r.t.Fatalf("%+v: raft has %v", c, want)
	}
}

// modelMember is all that a naive model knows of a member.
type modelMember struct {
	learner     bool
	urls        string
	incarnation [16]byte
	since       uint64
	aim         Aim
}

type changeModel struct {
	members map[uint64]*modelMember
	removed map[uint64]bool
}

// refuses says whether a leader should refuse a change.
func (m *changeModel) refuses(c *Change) error {
	voters := 0
	for _, one := range m.members {
		if !one.learner {
			voters++
		}
	}
	one := m.members[c.Member]
	if c.Kind == AddMember {
		for id, other := range m.members {
			if id != c.Member && other.urls == fmt.Sprint(c.PeerURLs) && one == nil && !m.removed[c.Member] {
				return ErrPeerURLExists
			}
		}
		if one != nil || m.removed[c.Member] {
			return ErrMemberIDExists
		}
		return nil
	}
	switch {
	case one == nil:
		return ErrMemberNotFound
	case c.Kind == PromoteMember && !one.learner:
		return ErrNotLearner
	case c.Kind == DemoteMember && one.learner:
		return ErrNotVoter
	case c.Kind != PromoteMember && !one.learner && voters == 1:
		return ErrLastVoter
	}
	return nil
}

func (m *changeModel) change(c *Change, index uint64) {
	one := m.members[c.Member]
	switch c.Kind {
	case AddMember:
		m.members[c.Member] = &modelMember{true, fmt.Sprint(c.PeerURLs), c.Incarnation, index, c.Aim}
	case PromoteMember:
		one.learner, one.aim = false, c.Aim
	case DemoteMember:
		one.learner = true
	case RemoveMember:
		delete(m.members, c.Member)
		m.removed[c.Member] = true
	}
}

// differs compares the model with a view.
func (m *changeModel) differs(v *View) error {
	if len(v.Members) != len(m.members) || len(v.Roster.Seats) != len(m.members) {
		return fmt.Errorf("%d members, %d seats, want %d", len(v.Members), len(v.Roster.Seats), len(m.members))
	}
	for i, one := range v.Members {
		s := v.Roster.Seats[i]
		got := modelMember{one.Learner, fmt.Sprint(one.PeerURLs), s.Incarnation, s.Since, s.Aim}
		if want := m.members[one.ID]; want == nil || s.Member != one.ID || got != *want {
			return fmt.Errorf("member %x: %+v, want %+v", one.ID, got, want)
		}
	}
	if want := slices.Sorted(maps.Keys(m.removed)); !slices.Equal(v.Roster.Removed, want) {
		return fmt.Errorf("removed %x, want %x", v.Roster.Removed, want)
	}
	return nil
}

func randomChange(rng *rand.Rand) *Change {
	c := &Change{Kind: ChangeKind(rng.IntN(int(changeKinds))), Member: 1 + rng.Uint64N(12)}
	if c.Kind < DemoteMember {
		c.Aim = Aim(rng.IntN(3))
	}
	if c.Kind == AddMember {
		c.PeerURLs = []string{fmt.Sprintf("http://host%d:2380", rng.IntN(15))}
		c.Incarnation[0] = byte(rng.IntN(3))
	}
	return c
}

// Random changes that fit lead to the members of a naive model, and to the configuration that raft makes of them. Of those that do not
// fit the state says why. Restarts and full disks make no difference.
func TestChangesAgainstModel(t *testing.T) {
	rng := testkit.Rand(t)
	for range 20 {
		r := newRig(t, RequestID{Member: 1, Epoch: 1})
		own := newRaftsOwn(t, r.m.ConfState())
		model := &changeModel{members: map[uint64]*modelMember{}, removed: map[uint64]bool{}}
		for _, one := range testMembers {
			model.members[one.ID] = &modelMember{learner: one.Learner, urls: fmt.Sprint(one.PeerURLs)}
			if one.Learner {
				model.members[one.ID].aim = AimLearner
			}
		}
		r.replay([]*raftpb.Entry{entry(2, 1, LevelEntry(1, nil))})
		index := uint64(2)
		step := func(c *Change) {
			index++
			e := changeEntry(index, 1, RequestID{0xffee, 1, index}, c)
			out, err := r.m.Apply([]*raftpb.Entry{e}, r.self)
			if err != nil || len(out.Conf) != 1 || out.Conf[0].Misfit != nil || out.Conf[0].Index != index {
				t.Fatalf("%+v: %+v, %v", c, out, err)
			}
			own.follow(&out.Conf[0])
			if !proto.Equal(out.Conf[0].Conf, r.m.ConfState()) {
				t.Fatalf("%+v: configuration %v, told was %v", c, r.m.ConfState(), out.Conf[0].Conf)
			}
			for range rng.IntN(4) {
				r.flushStep([]error{nil, nil, env.ErrNoSpace}[rng.IntN(3)])
			}
			if rng.IntN(5) == 0 {
				r.flush()
				r.reopen()
			}
		}
		for range 100 {
			c := randomChange(rng)
			want := model.refuses(c)
			if got := r.m.View().Admits(c); !errors.Is(got, want) || (got == nil) != (want == nil) {
				t.Fatalf("%+v: %v, want %v", c, got, want)
			}
			if want != nil {
				continue
			}
			step(c)
			model.change(c, index)
			if err := model.differs(r.m.View()); err != nil {
				t.Fatalf("%+v: %v", c, err)
			}
			step(nil)
		}
	}
}

// Whatever is in the log, raft can follow: the configuration in the state is what it makes of the changes that it is told to make.
func TestRaftFollowsMisfits(t *testing.T) {
	rng := testkit.Rand(t)
	for range 20 {
		r := newRig(t, RequestID{})
		own := newRaftsOwn(t, r.m.ConfState())
		entries := []*raftpb.Entry{entry(2, 1, LevelEntry(1, nil))}
		for i := range uint64(200) {
			c := randomChange(rng)
			if rng.IntN(3) == 0 {
				c = nil
			}
			entries = append(entries, changeEntry(3+i, 1, RequestID{1 + rng.Uint64N(6), 1, 1 + rng.Uint64N(100)}, c))
		}
		out, err := r.m.Apply(entries, r.self)
		if err != nil || len(out.Conf) != 200 {
			t.Fatalf("%d changes, %v", len(out.Conf), err)
		}
		for i, c := range out.Conf {
			own.follow(&c)
			if c.Misfit != nil && c.Change.GetNodeId() == 0 && len(c.Conf.GetVoters()) != 1 {
				t.Fatalf("change %d is not carried out among voters %v: %v", i, c.Conf.GetVoters(), c.Misfit)
			}
		}
	}
}
