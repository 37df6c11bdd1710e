package apply

import (
	"encoding/binary"
	"fmt"

	"github.com/cespare/xxhash/v2"
)

// Refound makes the state that of another cluster with these members, durably. Keys, their history, leases, users and roles stay. The former
// members, their alarms, their dedupe windows, their token keys, and the comparison of their histories go. Index and term stay as well, so the log
// of the new cluster starts after them. The history hash starts anew, so that a state of the former cluster is never taken for
// one of the new cluster.
//
// Nothing may have been applied that is not meant to stay. After an error the machine is of no further use.
func (m *Machine) Refound(clusterID uint64, members []Member) error {
	if m.err != nil {
		return m.err
	}
	m.clusterID = clusterID
	m.reset(members)
	m.history.sum = foundingHash(m.history.sum, clusterID, m.members.get())
	f := m.seal()
	if err := m.Flushed(f, f.Commit()); err != nil {
		return fmt.Errorf("bootstrap a new cluster at entry %d: %w", m.index, err)
	}
	return nil
}

// foundingHash is the history hash of a cluster before its first entry; before is that of what it starts from, 0 if it
// starts from nothing.
func foundingHash(before, clusterID uint64, members []Member) uint64 {
	b := binary.LittleEndian.AppendUint64(EncodeMembers(members), clusterID)
	if before != 0 {
		b = binary.LittleEndian.AppendUint64(b, before)
	}
	return xxhash.Sum64(b)
}
