// Package founding makes the data directories of a new cluster that begins with a state: that of a member that is left of another
// cluster (package recovery), or that of a snapshot (package convert).
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// All ids are drawn at random. So members of the new cluster and of any other one refuse each other in the first words that they
// exchange, even if both clusters were made from the same data. A cluster that begins empty has ids made of its flags instead, which
// each of its members finds on its own (server/internal/bootstrap). The names in the identity's list of first members tell the two apart:
// only a cluster founded here has them.
//
// A directory is made in this order: the state ([Cluster.Claim]), then what [Cluster.Complete] makes, the identity last. Without an identity no server
// starts on what an interruption leaves. A member without the state fetches it from the others when it starts.
package founding

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// Cluster is a new cluster.
type Cluster struct {
	ID      uint64
	Members []apply.Member
}

// Draw gives the cluster of these members, and them, new ids.
func Draw(random *rand.Rand, members []apply.Member) Cluster {
	c := Cluster{ID: drawID(random), Members: slices.Clone(members)}
	for i := range c.Members {
		c.Members[i].ID = drawID(random)
	}
	return c
}

// drawID is never 0, which raft takes for nobody.
func drawID(random *rand.Rand) uint64 { return max(1, random.Uint64()) }

// Base is what the directories of all members begin with besides the state.
type Base struct {
	wal.Snapshot
	Level int // of the state
}

// Claim makes a state that of the cluster, durably, and returns where the logs of its members begin.
func (c Cluster) Claim(m *apply.Machine) (base Base, err error) {
	if err := m.Refound(c.ID, c.Members); err != nil {
		return base, err
	}
	base.Level = m.View().Roster.Level
	base.Index, base.Term = m.Applied()
	base.ConfState = m.ConfState()
	return base, nil
}

// Complete makes everything but the state in the directory of a member. Its log begins behind base, which is where the state ends, and
// its hard state has a term that is not below term.
func (c Cluster) Complete(to env.FS, member uint64, base Base, term uint64, random *rand.Rand) error {
	id := wal.Identity{ClusterID: c.ID, MemberID: member, Bootstrap: apply.EncodeMembers(c.Members), Level: base.Level}
	binary.BigEndian.PutUint64(id.Incarnation[:8], random.Uint64())
	binary.BigEndian.PutUint64(id.Incarnation[8:], random.Uint64())
	hard, err := wal.CreateHardState(to, wal.HardState{Term: max(term, base.Term)})
	if err == nil {
		err = hard.Close()
	}
	if err != nil {
		return fmt.Errorf("create hard state: %w", err)
	}
	if err := wal.Create(to, datadir.WAL, wal.Config{Seed: id.Incarnation}, base.Snapshot); err != nil {
		return err
	}
	return wal.CreateIdentity(to, id)
}
