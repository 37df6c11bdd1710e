package raftnode

import "github.com/quorumkv/quorumkv/storage/apply"

// bindDirectories records in the replicated state which data directory belongs to which member ID, for the members that have connected to
// the leader. A learner is not promoted before its directory is bound, and a new member checks its peers against the recorded IDs.
func (m *membership) bindDirectories() {
	if !m.leads() || m.binding || m.host.phase() != running || m.newLeader() {
		return
	}
	for _, s := range m.view.Roster.Seats {
		directory, known := m.directoryOf(s.Member)
		if !known || s.Incarnation != [16]byte{} {
			continue
		}
		m.binding = true
		m.host.Propose(&Proposal{Request: apply.ClaimRequest(s.Member, directory), Done: func(_ apply.Response, err error) {
			m.binding = false
			if err != nil && !m.stopped {
				m.logger.Debug("failed to bind a member to its data directory; will retry", "member-id", hex(s.Member), "error", err)
			}
		}})
		return
	}
}

// directoryOf returns the UUID of a member's data directory, if the member has ever connected to this node.
func (m *membership) directoryOf(member uint64) (uuid [16]byte, known bool) {
	if member == m.self.Member {
		return m.identity.Incarnation, true
	}
	return m.peers.Met(member)
}
